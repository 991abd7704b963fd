import assert from 'node:assert/strict';
import { test } from 'node:test';
import { disarmedLeft_s } from '../../../config/ha/fencing.ts';
import { createDisarmTimer } from './node-duties.ts';

const disarmed = { id: 'work', time: 1_000_000, for_s: 3_600 };
const stateWith = (lifetime) => ({ get: (table) => ({ meta: { disarmed }, lifetimes: lifetime })[table] });
const lifetimeAfter = (passed_s) => ({ lasts_s: disarmed.for_s, passed_s });

/** Returns how long a new leader waits to arm HA, if its clock shows `by_clock_s` since the disarm. */
async function secondsUntilArmed(lifetime, by_clock_s) {
  let now_s = 0;
  const proposed = [];
  const step = createDisarmTimer({
    state: stateWith(lifetime),
    env: { now_ms: () => now_s * 1_000, wall_s: () => disarmed.time + by_clock_s + now_s, log: () => null },
    propose: async ({ type }) => proposed.push(type),
    stopped: () => false,
  });
  for (await step(); proposed.length === 0 && now_s <= disarmed.for_s; await step()) now_s += 60;
  assert.deepEqual(proposed, ['ha-arm']);
  return now_s;
}

test('without a lifetime, a new leader arms HA when its clock says that the period is over', async () => {
  assert.equal(await secondsUntilArmed(undefined, 600), 3_000);
  assert.equal(await secondsUntilArmed(undefined, 7_200), 0);
});

test('without a lifetime, a clock that is behind or days ahead makes the period start again', async () => {
  assert.equal(await secondsUntilArmed(undefined, -7_200), 3_600);
  assert.equal(await secondsUntilArmed(undefined, 2 * 86_400), 3_600);
});

test('with a lifetime, HA is armed when the lifetime is over, whatever the clock says', async () => {
  assert.equal(await secondsUntilArmed(lifetimeAfter(600), 7_200), 3_600);
  assert.equal(await secondsUntilArmed(lifetimeAfter(3_600), -7_200), 0);
});

test('the remaining time of a disarm follows the lifetime if the clock is behind or past the end', () => {
  const left = (lifetime, by_clock_s) =>
    disarmedLeft_s(stateWith(lifetime), disarmed, disarmed.time + by_clock_s);
  assert.equal(left(lifetimeAfter(600), 660), 2_940);
  assert.equal(left(lifetimeAfter(600), -7_200), 3_000);
  assert.equal(left(lifetimeAfter(600), 7_200), 3_000);
  assert.equal(left(undefined, 7_200), 0);
});
