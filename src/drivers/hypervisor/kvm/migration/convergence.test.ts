/**
 * Tests migrations that do not converge. Emulated guests always converge, so a fake QEMU answers as a real
 * one does under KVM with a busy guest.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { MigrationLimits } from '../../types.ts';
import { guestFiles } from '../guest-directory.ts';
import type { QmpClient } from '../qmp.ts';
import { disksDiverge, memoryDiverges } from './convergence.ts';
import { send } from './migration.ts';

const defaults: MigrationLimits = { bandwidth_mib_s: 32, downtime_ms: 30, live: true, capabilities: [] };

/**
 * Migrates a guest on the fake QEMU. Each poll reports one more pass over the memory and one more MiB sent.
 * @param needs_ms The downtime that the remaining data would need.
 * @param leftAt Returns the bytes that remain at a poll. The migration completes at 0.
 */
async function migrate(
  t: TestContext,
  needs_ms: number,
  limits: Partial<MigrationLimits> = {},
  leftAt = (_poll: number): number => 1,
) {
  const dir = await mkdtemp(join(tmpdir(), 'convergence-'));
  t.after(() => rm(dir, { recursive: true }));
  const files = guestFiles(dir, 'web1');
  await mkdir(files.migration_key, { recursive: true });
  const qemu = { status: 'none', pass: 0, downtimes: [] as number[], is_throttled: false };
  const answers: Record<string, (args: never) => unknown> = {
    'query-migrate-capabilities': () => [{ capability: 'auto-converge', state: false }],
    'migrate-set-capabilities': (args: { capabilities: { capability: string; state: boolean }[] }) => {
      qemu.is_throttled = args.capabilities.some((one) => one.capability === 'auto-converge' && one.state);
    },
    'migrate-set-parameters': (args: { 'downtime-limit'?: number }) => {
      if (args['downtime-limit'] !== undefined) qemu.downtimes.push(args['downtime-limit']);
    },
    migrate: () => Object.assign(qemu, { status: 'active' }),
    migrate_cancel: () => Object.assign(qemu, { status: 'cancelled' }),
    'query-migrate': () => {
      if (qemu.status === 'active' && qemu.downtimes.at(-1)! >= needs_ms) qemu.status = 'completed';
      if (qemu.status === 'active') qemu.pass += 1;
      if (leftAt(qemu.pass) === 0) qemu.status = 'completed';
      const ram = {
        transferred: qemu.pass * 2 ** 20,
        remaining: leftAt(qemu.pass),
        mbps: 1e6,
        'dirty-sync-count': qemu.pass,
      };
      return { status: qemu.status, 'total-time': qemu.pass * 3_000, downtime: needs_ms, ram };
    },
    'query-status': () => ({ status: qemu.status === 'completed' ? 'postmigrate' : 'running' }),
  };
  const execute = async (command: string, args: never) => answers[command]?.(args) ?? [];
  const outcome = await send(
    (act) => act({ execute } as unknown as QmpClient),
    files,
    [],
    { host: '127.0.0.1', port: 1, disks_port: null, key: 'ab'.repeat(32) },
    { ...defaults, ...limits },
    () => undefined,
    t.signal,
  ).then(
    () => 'sent',
    (error: Error) => error.message,
  );
  return { outcome, ...qemu };
}

test('a busy guest is throttled, and the downtime rises until the rest fits', {
  timeout: 60_000,
}, async (t) => {
  const { outcome, downtimes, is_throttled } = await migrate(t, 200);
  assert.deepEqual([outcome, downtimes, is_throttled], ['sent', [30, 60, 120, 240], true]);
});

test('a migration that does not converge is canceled', { timeout: 60_000 }, async (t) => {
  const { outcome, downtimes, status } = await migrate(t, 5_000);
  assert.match(outcome, /did not converge in 30 passes with a downtime of up to 2000 ms/);
  assert.deepEqual([downtimes.at(-1), status], [2_000, 'cancelled']);
});

test("the administrator's downtime and capabilities are kept", { timeout: 60_000 }, async (t) => {
  const { outcome, downtimes, is_throttled } = await migrate(t, 200, {
    downtime_ms: 50,
    capabilities: ['xbzrle'],
  });
  assert.match(outcome, /did not converge .* up to 50 ms/);
  assert.deepEqual([downtimes, is_throttled], [[50], false]);
});

test('a migration that catches up keeps its downtime, however often QEMU synchronizes', async (t) => {
  const afterBurst = (poll: number) => (poll < 3 ? 1 : (150 - poll) * 2 ** 20);
  const { outcome, downtimes } = await migrate(t, 5_000, {}, afterBurst);
  assert.deepEqual([outcome, downtimes], ['sent', [30]]);
});

test('a migration that keeps losing what it has gained is canceled', { timeout: 60_000 }, async (t) => {
  const { outcome } = await migrate(t, 5_000, {}, (poll) => (3 - (poll % 3)) * 2 ** 20);
  assert.match(outcome, /did not converge/);
});

test('many short passes are no reason to give up before the throttle has had its time', () => {
  assert.equal(memoryDiverges(defaults, 500, 20_000), null);
});

test('disks are given up after five copies', () => {
  const gib = 2 ** 30;
  assert.equal(disksDiverge(50 * gib, 10 * gib), null);
  assert.match(String(disksDiverge(51 * gib, 10 * gib)), /writes to its disks faster/);
  assert.equal(disksDiverge(gib, 1), null);
});
