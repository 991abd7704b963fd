import assert from 'node:assert/strict';
import { test } from 'node:test';
import { poll_ms, type ShutdownDeps } from './deps.ts';
import { createHostShutdown } from './host-shutdown.ts';

/**
 * An administrator allows 30 minutes for moves that never end, and a request that allows one minute joins at
 * once. Returns the second at which the host begins to shut its guests down.
 */
async function guestsStopAt(is_service_stopping: boolean): Promise<number> {
  let now_ms = 0;
  const after = (delay_ms: number, act: () => void) => {
    if (delay_ms === poll_ms)
      setImmediate(() => {
        now_ms += delay_ms;
        act();
      });
    return () => undefined;
  };
  const listed = Promise.withResolvers<number>();
  const driver = {
    list() {
      listed.resolve(now_ms / 1000);
      return new Promise(() => undefined);
    },
  };
  const shutdown = createHostShutdown({
    world: {
      env: { now_ms: () => now_ms, wall_s: () => 1, uuid: () => 'request', log: () => undefined, after },
      state: { get: () => undefined },
      drivers: { hypervisors: new Map([['kvm', driver]]) },
    },
    activity: { running: 0, stopping: 0 },
    leader: { call: async () => [1] },
    lease: { left_ms: () => 1, renewSoon: () => undefined },
    readBarrier: async () => undefined,
  } as unknown as ShutdownDeps);
  const request = { shutdown_timeout: 120, priority: 0, reason: [] };
  void shutdown.prepare({ ...request, time_limit: 1_800, is_service_stopping: false }, () => undefined);
  void shutdown.prepare({ ...request, time_limit: 60, is_service_stopping }, () => undefined);
  return listed.promise;
}

test('a reboot shortens a preparation that an administrator has begun, but a second command does not', async () => {
  assert.equal(await guestsStopAt(true), 70);
  assert.equal(await guestsStopAt(false), 1_810);
});
