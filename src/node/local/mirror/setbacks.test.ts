import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addSetback, type Setbacks, stallCause } from './setbacks.ts';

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
