import assert from 'node:assert/strict';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { guestFiles } from '../guest-directory.ts';
import type { QmpClient } from '../qmp.ts';
import { send } from './migration.ts';

test('a QEMU that is slow to leave pre-switchover is told only once to continue', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'switchover-'));
  t.after(() => rm(dir, { recursive: true }));
  const files = guestFiles(dir, 'web1');
  const key = 'ab'.repeat(32);
  await mkdir(files.migration_key, { recursive: true });
  await writeFile(join(files.migration_key, 'keys.psk'), `skein:${key}\n`);

  let continued = 0;
  let stale_answers = 2;
  const completed = { status: 'completed', 'total-time': 9, downtime: 3, ram: { transferred: 4096 } };
  const answers: Record<string, () => unknown> = {
    'query-migrate': () => (continued > 0 && stale_answers-- <= 0 ? completed : { status: 'pre-switchover' }),
    'query-status': () => ({ status: stale_answers < 0 ? 'postmigrate' : 'finish-migrate' }),
    'query-jobs': () => [],
    'migrate-continue': () => continued++,
  };
  const client = { execute: async (command: string) => answers[command]!() } as unknown as QmpClient;
  const endpoint = { host: '127.0.0.1', port: 1, disks_port: 2, key };
  const limits = { bandwidth_mib_s: 0, downtime_ms: 30, live: true, capabilities: [] };
  const { signal } = new AbortController();
  const result = await send(
    (act) => act(client),
    files,
    [],
    endpoint,
    limits,
    () => undefined,
    signal,
  );
  assert.deepEqual([continued, result.sent_bytes], [1, 4096]);
});
