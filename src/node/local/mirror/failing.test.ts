import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { SecondaryFailures } from './failing.ts';

const minute = 60_000;

/** Plays a timeout after each pause, and returns how often repair would have replaced the replica. */
async function replacements(pauses_ms, fault = null) {
  const failures = new SecondaryFailures();
  let [now_ms, pair] = [0, 0];
  for (const pause_ms of pauses_ms) {
    failures.follow(pair, now_ms);
    now_ms += pause_ms;
    failures.noteTimeout(now_ms, async () => fault);
    await setImmediate();
    if (failures.keepsFailing(now_ms, 10 * minute)) pair += 1;
  }
  return pair;
}
const times = (count, pause_ms) => Array(count).fill(pause_ms);

test('timeouts that follow the replica to its next host cause no second replacement', async () => {
  for (const pause_ms of [15_000, 3 * minute, 180 * minute])
    assert.equal(await replacements(times(200, pause_ms)), 1);
});

test('a successor that has worked for a while is replaced when it fails too', async () => {
  assert.equal(await replacements([...times(41, 15_000), 5 * minute, ...times(41, 15_000)]), 2);
});

test('a test of the two hosts decides whose fault it is', async () => {
  assert.equal(await replacements(times(33, minute), { side: 'primary' }), 0);
  assert.equal(await replacements(times(33, minute), { side: 'secondary' }), 3);
});

test('timeouts that are days apart replace nothing, but the third such storage error does', async () => {
  const days = 3_000 * minute;
  assert.equal(await replacements(times(9, days)), 0);
  const failures = new SecondaryFailures();
  const verdicts = [0, days, 2 * days].map((at_ms) => {
    failures.noteError(at_ms);
    return failures.keepsFailing(at_ms, 10 * minute);
  });
  assert.deepEqual(verdicts, [false, false, true]);
});
