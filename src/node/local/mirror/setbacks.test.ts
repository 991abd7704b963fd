import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addSetback, restAfter, type Setbacks, stallCause } from './setbacks.ts';

function causeAt(
  now_s: number,
  failures_s: readonly number[],
  leftAt = (_s: number): number => 9,
): string | null {
  let setbacks: Setbacks | null = null;
  for (const at_s of failures_s) setbacks = addSetback(setbacks, 'blocked', leftAt(at_s), at_s * 1000);
  return stallCause(setbacks, now_s * 1000);
}

test('a resync is stalled while its attempts keep failing without progress', () => {
  assert.equal(causeAt(21, [0, 10, 20]), 'blocked');
  assert.equal(causeAt(21, [0, 10]), null);
  assert.equal(causeAt(40, [0, 10, 20]), null);
  assert.equal(causeAt(61, [0, 30, 60]), null);
  assert.equal(
    causeAt(21, [0, 10, 20], (at_s) => 100 - at_s),
    null,
  );
});

test('only repeated failures without progress are followed by a pause, and the stall is still noticed', () => {
  const first = addSetback(null, 'hangs', 9, 0);
  const second = addSetback(first, 'hangs', 9, 3_000);
  assert.deepEqual([first, addSetback(first, 'hangs', 8, 3_000), second].map(restAfter), [0, 0, 10_000]);
  const fourth = addSetback(addSetback(second, 'hangs', 9, 16_000), 'hangs', 9, 29_000);
  assert.equal(stallCause(fourth, 39_000), 'hangs');
});
