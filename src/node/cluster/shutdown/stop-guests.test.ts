import assert from 'node:assert/strict';
import { test } from 'node:test';
import { poll_ms, type ShutdownDeps } from './deps.ts';
import { stopGuests } from './stop-guests.ts';

/**
 * Returns the times at which a running guest is asked to shut down, if it is migrating until `migrates_ms`.
 */
async function askedAt(migrates_ms: number, deadline_ms: number, lease_ms = 1): Promise<readonly number[]> {
  let now_ms = 0;
  const asked: number[] = [];
  const after = (delay_ms: number, act: () => void) => {
    if (delay_ms === poll_ms)
      setImmediate(() => {
        now_ms += delay_ms;
        act();
      });
    return () => undefined;
  };
  const driver = {
    list: async () => (asked.length > 0 ? [] : [{ uuid: 'u', name: 'web', pid: 1, state: 'running' }]),
    async stop() {
      asked.push(now_ms);
      return [];
    },
  };
  const world = {
    env: { now_ms: () => now_ms, after },
    state: { get: () => ({ disks: [], ...(now_ms < migrates_ms && { migration: {} }) }) },
    drivers: { hypervisors: new Map([['kvm', driver]]) },
    stopping: () => undefined,
    controlGuest: <T>(_uuid: string, step: () => Promise<T>) => step(),
    generations: { aroundStop: (_uuid, stop) => stop() },
  };
  const deps = { world, lease: { left_ms: () => lease_ms } } as unknown as ShutdownDeps;
  await stopGuests(deps, { deadline_ms, due: async (waiting) => waiting }, () => undefined);
  return asked;
}

test('a guest is asked to shut down only after its migration, which may pause it at any moment', async () => {
  assert.deepEqual(await askedAt(0, 60_000), [0]);
  assert.deepEqual(await askedAt(3_000, 60_000), [3_000]);
});

test('a migration that does not end leaves the guest most of its time', async () => {
  assert.deepEqual(await askedAt(Infinity, 60_000), [20_000]);
  assert.deepEqual(await askedAt(Infinity, 300_000), [30_000]);
  assert.deepEqual(await askedAt(Infinity, 60_000, 0), [0]);
});
