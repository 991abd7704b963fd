import assert from 'node:assert/strict';
import { test } from 'node:test';
import { retryWhileBusy } from './busy-answers.ts';

test('a busy CA is asked again when it says, but not for ever', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 0 });
  for (const [statuses, retry_after, pauses_s, last] of [
    [[503, 429, 200], '7', [7, 7], 200],
    [[503, 200], new Date(90_000).toUTCString(), [90], 200],
    [[503], undefined, [1, 2, 4, 8, 16], 503],
    [[429], '120', [120, 120], 429],
    [[429], '86400', [], 429],
    [[400], '1', [], 400],
  ] as const) {
    const paused_s: number[] = [];
    const { status } = await retryWhileBusy(
      async () => ({
        status: statuses[paused_s.length] ?? statuses[0],
        headers: { 'retry-after': retry_after },
      }),
      async (ms) => paused_s.push(ms / 1000),
    );
    assert.deepEqual([paused_s, status], [pauses_s, last]);
  }
});
