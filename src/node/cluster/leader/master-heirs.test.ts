import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ableVoters } from './master-heirs.ts';

/**
 * Returns the voters that can hold the master IP. Member 1 is the leader, and `second` and `third` are the
 * answers of members 2 and 3.
 */
function able(second, third, leader = {}) {
  const answer = (fields) => ({ problem: '', reached: null, has_failed: false, ...fields });
  const answers = new Map([second, third].map((fields, index) => [index + 2, answer(fields)]));
  return [...ableVoters({ leader: 1, answers, is_unreachable: false, has_served: false, ...leader })];
}

test('a voter needs a working interface, and a neighbour on it if another voter could be one', () => {
  assert.deepEqual(able({ problem: 'no carrier' }, {}), [3]);
  assert.deepEqual(able({ reached: [3] }, { reached: [2] }), [2, 3]);
  assert.deepEqual(able({ reached: [] }, { reached: [] }), []);
  assert.deepEqual(able({ problem: 'no carrier' }, { reached: [] }), [3]);
});

test('a leader is unreachable only if the voters reach each other, and none of them reaches it', () => {
  const leader = { is_unreachable: true };
  assert.deepEqual(able({ reached: [3] }, { reached: [2] }, leader), [2, 3]);
  assert.deepEqual(able({ reached: [1, 3] }, { reached: [2] }, leader), []);
  assert.deepEqual(able({ problem: 'no carrier' }, { reached: [] }, leader), []);
  assert.deepEqual(able({}, {}, leader), []);
});

test('a voter that has failed gets another turn only as the last resort of a leader that had served for long', () => {
  const failed = { has_failed: true };
  assert.deepEqual(able(failed, failed), []);
  assert.deepEqual(able(failed, {}, { has_served: true }), [3]);
  assert.deepEqual(able(failed, failed, { has_served: true }), [2, 3]);
});
