import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MasterIpParams } from '../drivers/master-ip/types.ts';
import { max_ahead_ms } from './fence-action.ts';
import { MasterGuard } from './master-guard.ts';
import { until } from './testing/keeper-harness.ts';

const address: MasterIpParams = { netdev: 'eth0', ip: '192.0.2.1', netmask: 24, family: 4, script: '' };

function after(delay_ms: number, fn: () => void): () => void {
  const timer = setTimeout(fn, delay_ms);
  return () => clearTimeout(timer);
}

function setUp(
  held: MasterIpParams | null,
  stop: () => Promise<void> = async () => undefined,
  holds: () => Promise<boolean> = async () => false,
) {
  const seen: string[] = [];
  const clock = { now_ms: 1000 };
  const guard = new MasterGuard(
    {
      now_ms: () => clock.now_ms,
      after,
      driver: async () => ({
        stop: () => {
          seen.push('stop');
          return stop();
        },
        holds,
      }),
      persist: async (params) => void seen.push(`note ${params?.ip ?? 'none'}`),
      onDropped: (_params, error) => void seen.push(`dropped ${error}`),
      log: () => undefined,
    },
    held,
  );
  return { guard, seen, clock };
}

test('the master IP is recorded first, and removed once when its deadline passes', async () => {
  const { guard, seen, clock } = setUp(null);
  guard.set(2000, address);
  guard.set(3000, address);
  assert.deepEqual(seen, ['note 192.0.2.1'], 'noted once, synchronously');
  assert.equal(guard.nextMs(), 3000);
  clock.now_ms = 2999;
  guard.check();
  assert.deepEqual(seen.length, 1);
  clock.now_ms = 3000;
  guard.check();
  guard.check();
  await guard.idle();
  assert.deepEqual(seen, ['note 192.0.2.1', 'stop', 'note none', 'dropped ']);
  assert.equal(guard.nextMs(), null);
});

test('the master IP is removed when the agent dies, unless the agent has removed it itself', async () => {
  const first = setUp(null);
  first.guard.set(9000, address);
  first.guard.drop();
  await first.guard.idle();
  assert.deepEqual(first.seen, ['note 192.0.2.1', 'stop', 'note none', 'dropped ']);
  const second = setUp(null);
  second.guard.set(9000, address);
  second.guard.set(0, null);
  second.guard.drop();
  await second.guard.idle();
  assert.deepEqual(second.seen, ['note 192.0.2.1', 'note none']);
});

test('a master IP that an earlier keeper recorded is removed at the start', async () => {
  const { guard, seen } = setUp(address);
  guard.drop();
  await guard.idle();
  assert.deepEqual(seen, ['stop', 'note none', 'dropped ']);
});

test('a failed removal is retried until the master IP is gone, and only then forgotten', async () => {
  let holds = true;
  const { guard, seen } = setUp(
    null,
    () => Promise.reject(new Error('script failed')),
    async () => holds,
  );
  guard.set(9000, address);
  guard.drop();
  await until('two stops', () => seen.filter((word) => word === 'stop').length === 2);
  assert.ok(!seen.includes('note none'));
  holds = false;
  await guard.idle();
  assert.deepEqual(seen.slice(-2), ['note none', 'dropped script failed']);
});

test('a master IP that is set again during its removal waits for that, and keeps its record', async () => {
  const gate = Promise.withResolvers<void>();
  const { guard, seen } = setUp(null, () => gate.promise);
  guard.set(9000, address);
  guard.drop();
  guard.set(9500, address);
  let idle = false;
  const waiting = guard.idle().then(() => {
    idle = true;
  });
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(idle, false);
  gate.resolve();
  await waiting;
  assert.ok(!seen.includes('note none'), 'it is about to be started again');
  assert.equal(guard.nextMs(), 9500);
});

test('on a full disk, a new master IP is refused, but an existing one is still removed', async () => {
  let full = false;
  const seen: string[] = [];
  const clock = { now_ms: 1000 };
  const guard = new MasterGuard(
    {
      now_ms: () => clock.now_ms,
      after,
      driver: async () => ({ stop: async () => void seen.push('stop'), holds: async () => false }),
      persist: async (params) => {
        if (full) throw new Error('ENOSPC: no space left on device, write');
        seen.push(`note ${params?.ip ?? 'none'}`);
      },
      onDropped: () => void seen.push('dropped'),
      log: () => undefined,
    },
    null,
  );
  full = true;
  guard.set(2000, address);
  await assert.rejects(guard.settled(), /its record could not be saved: ENOSPC/);
  assert.equal(guard.nextMs(), null, 'nothing is held');
  full = false;
  guard.set(2000, address);
  await guard.settled();
  assert.deepEqual(seen, ['note 192.0.2.1']);
  full = true;
  guard.drop();
  await guard.idle();
  assert.deepEqual(seen, ['note 192.0.2.1', 'stop', 'dropped'], 'let go once, not again and again');
  assert.equal(guard.nextMs(), null);
  full = false;
  guard.set(5000, { ...address, ip: '192.0.2.2' });
  guard.set(0, null);
  assert.deepEqual(seen.slice(3), ['note 192.0.2.2', 'note none']);
});

test('a deadline that is too far ahead is refused, and an earlier one stays in force', async () => {
  const { guard, seen, clock } = setUp(null);
  const too_far_ms = clock.now_ms + max_ahead_ms + 1;
  guard.set(too_far_ms, address);
  await assert.rejects(guard.settled(), /deadline is more than 600 s away/);
  assert.deepEqual(seen, []);
  guard.set(2000, address);
  await guard.settled();
  guard.set(too_far_ms, address);
  assert.equal(guard.nextMs(), 2000);
});
