import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createStallWatch } from './stalls.ts';

test('a copy is stalled after a minute without progress, until it advances or restarts', () => {
  let now_s = 0;
  const mark = createStallWatch(() => now_s * 1000);
  const stalled = (at_s: number, left_bytes: number) => {
    now_s = at_s;
    return mark([{ disk: 'd', left_bytes }])[0]?.stalled === true;
  };
  assert.deepEqual(
    [stalled(0, 9), stalled(59, 9), stalled(60, 9), stalled(61, 8)],
    [false, false, true, false],
  );
  mark([]);
  assert.equal(stalled(200, 8), false);
});

test('the pauses that a low rate causes are no stall', () => {
  let now_ms = 0;
  const mark = createStallWatch(
    () => now_ms,
    () => 100_000,
  );
  const stalledAt = (at_s: number) => {
    now_ms = at_s * 1000;
    return mark([{ disk: 'a', left_bytes: 1 }])[0]?.stalled;
  };
  assert.deepEqual([0, 159, 160].map(stalledAt), [undefined, undefined, true]);
});
