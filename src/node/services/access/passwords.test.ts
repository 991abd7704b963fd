import assert from 'node:assert/strict';
import { test } from 'node:test';
import { matchesPassword } from './passwords.ts';

/** Its settings make a check take almost no time. */
const cheap_hash = `scrypt$4$8$1$${'A'.repeat(22)}$${'A'.repeat(43)}`;

async function checked(addresses: readonly string[]): Promise<readonly boolean[]> {
  const ends = await Promise.allSettled(addresses.map((from) => matchesPassword('wrong', cheap_hash, from)));
  return ends.map(({ status }) => status === 'fulfilled');
}

test('one address may have 16 passwords checked at once', async () => {
  assert.deepEqual(await checked(Array(16).fill('192.0.2.1')), Array(16).fill(true));
});

test('an address that fills the queue does not lock out another', async () => {
  const ends = await checked([...Array(30).fill('192.0.2.1'), '198.51.100.1']);
  assert.deepEqual(ends.slice(-2), [false, true]);
});
