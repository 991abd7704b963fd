import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { followState } from './follow-state.ts';

/** Like the followers of limits and of the switch, this one ignores calls while it is applying a change. */
function slowFollower() {
  const state = { index: 1 };
  const applied = [];
  let busy = null;
  const follow = followState({ state, mayStart: () => null }, async () => {
    if (busy !== null) return;
    applied.push(state.index);
    busy = Promise.withResolvers();
    await busy.promise;
    busy = null;
  });
  async function finish() {
    busy?.resolve();
    await nextTurn();
  }
  return { state, applied, follow, finish };
}

test('a change that arrives while another is being applied is applied with the next report', async () => {
  const { state, applied, follow, finish } = slowFollower();
  follow(false, null);
  state.index = 2;
  follow(false, null);
  await finish();
  follow(false, null);
  assert.deepEqual(applied, [1, 2]);
});

test('an unchanged state is compared with the host only for a thorough report', async () => {
  const { applied, follow, finish } = slowFollower();
  for (const thorough of [false, false, true]) {
    follow(thorough, null);
    await finish();
  }
  assert.deepEqual(applied, [1, 1]);
});
