import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Holder, missingRight } from './grants.ts';

const user = (...rights: string[]): Holder => ({ rights, is_token: false });
const token = (...rights: string[]): Holder => ({ rights, is_token: true });

test('a right is covered only if all of its kinds, verbs and names are', () => {
  for (const [own, right, covered] of [
    ['*:*', '*:*', true],
    ['*:read', 'node:read:n1', true],
    ['*:read', 'node:read,tag', false],
    ['node:read node:tag', 'node:read,tag', true],
    ['node:*', '*:read', false],
    ['job:read,cancel', 'job:*', false],
    ['instance:*:*.shop', 'instance:power:web*.eu.shop', true],
    ['instance:*:*.shop', 'instance:power:*shop', false],
    ['instance:*:*.shop', 'instance:power', false],
    ['node:read:ab*ba', 'node:read:aba', false],
    ['node:read:n1', 'node:read:n1*', false],
  ] as const)
    assert.equal(
      missingRight(user(...own.split(' ')), user(right)),
      covered ? null : right,
      `${own}: ${right}`,
    );
});

test('a token with * cannot pass on consoles, which it cannot open', () => {
  assert.equal(missingRight(token('*:*'), token('*:*')), null);
  assert.equal(missingRight(token('*:*'), token('*:console')), 'instance:console');
  assert.equal(missingRight(token('*:*'), user('instance:*:web')), 'instance:console:web');
  assert.equal(missingRight(token('*:*', 'instance:console'), user('*:*')), null);
  assert.equal(missingRight(user('*:*'), token('instance:console')), null);
});
