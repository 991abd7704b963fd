import assert from 'node:assert/strict';
import { test } from 'node:test';
import { watchShrinking } from './shrink-watch.ts';

function givenUpAt(sizeAt: (seconds: number) => number): number {
  let now_s = 0;
  const hasStalled = watchShrinking(() => now_s * 1000, 60_000);
  while (!hasStalled(sizeAt(now_s))) now_s += 1;
  return now_s;
}

test('a balloon is waited for while it shrinks, but not while it creeps or swings', () => {
  assert.equal(
    givenUpAt((s) => Math.max(256, 512 - s / 4) * 1024),
    1024 + 61,
  );
  assert.equal(
    givenUpAt((s) => 8192 - s),
    61,
  );
  assert.equal(
    givenUpAt((s) => 8192 + (s % 2) * 4096),
    61,
  );
});
