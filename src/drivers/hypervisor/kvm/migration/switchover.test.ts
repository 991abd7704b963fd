import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { guestFiles } from '../guest-directory.ts';
import type { QmpClient } from '../qmp.ts';
import { send } from './migration.ts';

/** Continues a migration on a QEMU that gives these answers. */
async function sendWith(t: TestContext, answers: Record<string, () => unknown>) {
  const dir = await mkdtemp(join(tmpdir(), 'switchover-'));
  t.after(() => rm(dir, { recursive: true }));
  const files = guestFiles(dir, 'web1');
  const key = 'ab'.repeat(32);
  await mkdir(files.migration_key, { recursive: true });
  await writeFile(join(files.migration_key, 'keys.psk'), `skein:${key}\n`);

  const client = { execute: async (command: string) => answers[command]!() } as unknown as QmpClient;
  const endpoint = { host: '127.0.0.1', port: 1, disks_port: 2, key };
  const limits = { bandwidth_mib_s: 0, downtime_ms: 30, live: true, capabilities: [] };
  const { signal } = new AbortController();
  return await send(
    (act) => act(client),
    files,
    [],
    endpoint,
    limits,
    () => undefined,
    signal,
  );
}

test('a QEMU that is slow to leave pre-switchover is told only once to continue', async (t) => {
  let continued = 0;
  let stale_answers = 2;
  const completed = { status: 'completed', 'total-time': 9, downtime: 3, ram: { transferred: 4096 } };
  const answers: Record<string, () => unknown> = {
    'query-migrate': () => (continued > 0 && stale_answers-- <= 0 ? completed : { status: 'pre-switchover' }),
    'query-status': () => ({ status: stale_answers < 0 ? 'postmigrate' : 'finish-migrate' }),
    'query-jobs': () => [],
    'migrate-continue': () => continued++,
  };
  const result = await sendWith(t, answers);
  assert.deepEqual([continued, result.sent_bytes], [1, 4096]);
});

test('a switchover whose last writes have failed is canceled at once, so that QEMU resumes the guest', async (t) => {
  let status = 'pre-switchover';
  const failed = { id: 'mirror0', status: 'concluded', error: 'No space left on device' };
  const sending = sendWith(t, {
    'query-migrate': () => ({ status }),
    'query-status': () => ({ status: status === 'cancelled' ? 'running' : 'finish-migrate' }),
    'query-jobs': () => (status === 'cancelled' ? [] : [failed]),
    migrate_cancel: () => (status = 'cancelled'),
  });
  await assert.rejects(sending, /No space left/);
  assert.equal(status, 'cancelled');
});
