import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  disk_full_status,
  failover_delay_ms,
  fatal_status,
  initial_restart,
  max_delay_ms,
  max_guarded_delay_ms,
  nextRestart,
} from './restart-policy.ts';

function waits(ends, guests = 'none') {
  let state = initial_restart;
  return ends.map(([status, lived_ms]) => {
    const decision = nextRestart(state, status, lived_ms, max_delay_ms, guests);
    state = decision.state;
    return decision.wait_ms;
  });
}

test('0.1 s doubling to 10 s, from the start again after a minute of life', () => {
  assert.deepEqual(
    waits(Array.from({ length: 9 }, () => [1, 50] as const)),
    [100, 200, 400, 800, 1600, 3200, 6400, 10_000, 10_000],
  );
  assert.deepEqual(
    waits([
      [null, 50],
      [null, 50],
      [null, 60_000],
      [null, 50],
    ]),
    [100, 200, 100, 200],
  );
});

test('an agent that guests depend on is restarted within 2 s, unless it reports a fatal failure', () => {
  const often = { delay_ms: max_delay_ms, failing_ms: 0 };
  assert.equal(nextRestart(often, 1, 50, max_delay_ms, 'running').wait_ms, max_guarded_delay_ms);
  assert.equal(nextRestart(initial_restart, 1, 50, max_delay_ms, 'running').wait_ms, 100);
  assert.deepEqual(
    nextRestart(often, 1, 50, max_delay_ms, 'running').state,
    often,
    'without guests it goes on as before',
  );
  assert.equal(nextRestart(often, fatal_status, 50, max_delay_ms, 'running').wait_ms, max_delay_ms);
});

const times = (count, end) => Array.from({ length: count }, () => end);

test('after a fatal failure or a full disk, the agent is tried every 10 s for as long as it takes', () => {
  for (const status of [fatal_status, disk_full_status])
    assert.deepEqual(new Set(waits(times(50, [status, 50]))), new Set([10_000]));
});

test('failures that keep pausing guests are interrupted for a failover, but rarely', () => {
  const fatal = waits(times(120, [fatal_status, 0]), 'running');
  assert.deepEqual(
    fatal.flatMap((wait_ms, at) => (wait_ms === failover_delay_ms ? at : [])),
    [5, 96],
  );
  assert.equal(waits(times(30, [1, 0]), 'paused').filter((ms) => ms === failover_delay_ms).length, 1);
  assert.ok(
    !waits(times(100, [1, 3_000]), 'running').includes(failover_delay_ms),
    'these guests keep running',
  );
  const stable = [...times(5, [fatal_status, 0]), [fatal_status, 60_000]];
  assert.equal(waits(stable, 'running').at(-1), 10_000);
});
