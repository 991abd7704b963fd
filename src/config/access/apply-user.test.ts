import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { limits } from '../limits.ts';
import { accept, init, refuses, stateWith } from '../testing/fixtures.ts';

const user = { name: 'alice', uuid: 'u', password_hash: 'hash', rights: ['*:*'], totp: null };
const add: Command = { type: 'user-add', time: 1, user };
const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time: 1,
  changes: { feature_level },
});

function login(
  number: number,
  time: number,
  totp_step: number | null = null,
): Extract<Command, { type: 'session-add' }> {
  const session = {
    id: String(number).padStart(64, '0'),
    user: 'alice',
    file_entry: null,
    expires: time + 100,
  };
  return { type: 'session-add', time, session, proof: { password_hash: 'hash', totp_step } };
}

test('at level 4, a login ends the expired sessions, and the oldest one of a user who has too many', () => {
  const state = stateWith(init, toLevel(4), add);
  for (let number = 0; number <= limits.sessions_of_user; number += 1) accept(state, login(number, number));
  assert.equal(state.count('sessions'), limits.sessions_of_user);
  assert.equal(state.get('sessions', login(0, 0).session.id), undefined);
  accept(state, login(99, 1000));
  assert.equal(state.count('sessions'), 1);
});

test('a login is refused if what its node has verified is out of date', () => {
  const state = stateWith(init, { ...add, user: { ...user, totp: { secret: 's', step: 4 } } });
  accept(state, login(1, 1, 5));
  for (const step of [null, 4, 5]) refuses(state, login(2, 1, step), 'denied', /already used/);
  accept(state, { type: 'user-set', time: 1, name: 'alice', changes: { password_hash: 'new' } });
  refuses(state, login(2, 1, 6), 'denied', /password of alice has changed/);
  accept(state, { type: 'user-remove', time: 1, name: 'alice' });
  refuses(state, login(2, 1, 6), 'denied', /removed/);
});

test('level 2 has no users, no sessions and no right to consoles', () => {
  const token = {
    name: 'ci',
    uuid: 'u',
    secret_hash: '0'.repeat(64),
    rights: ['instance:console'],
    expires: null,
  };
  const addToken: Command = { type: 'api-token-add', time: 1, token };
  const { session } = login(1, 1);
  const of_file: Command = {
    ...login(1, 1),
    session: { ...session, user: 'bob', file_entry: session.id },
    proof: null,
  };
  const state = stateWith(init, add, addToken, of_file);
  refuses(state, toLevel(2), 'in-use', /instance:console/);
  accept(state, { type: 'api-token-remove', time: 1, name: 'ci' });
  refuses(state, toLevel(2), 'in-use', /users/);
  accept(state, { type: 'user-remove', time: 1, name: 'alice' });
  accept(state, toLevel(2));
  assert.equal(state.count('sessions'), 0);
  for (const command of [add, addToken, of_file]) refuses(state, command, 'invalid', /needs feature level 3/);
});
