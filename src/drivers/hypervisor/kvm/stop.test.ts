import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { findProgram } from '../../process/program-path.ts';
import { needsQemu } from '../../testing/needs.ts';
import { guestFiles } from './guest-directory.ts';
import { firstContact, pause, queryStatus } from './guest-monitor.ts';
import { stopGuest } from './stop.ts';

const qemu = await findProgram('qemu-system-x86_64');

test('a shutdown waits for a guest that a migration has paused', {
  skip: await needsQemu(),
  timeout: 60_000,
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'stop-'));
  const files = guestFiles(dir, 'vm');
  await mkdir(files.directory, { recursive: true });
  const child = spawn(qemu, [
    '-nodefaults',
    '-display',
    'none',
    '-m',
    '16',
    '-qmp',
    `unix:${files.qmp},server=on,wait=off`,
  ]);
  t.after(() => child.kill('SIGKILL'));
  t.after(() => rm(dir, { recursive: true }));
  const client = await firstContact(files, 30_000, async () => true);
  await client.execute('migrate', { uri: 'exec:cat >/dev/null' }, 30_000);
  while ((await queryStatus(client, 30_000)) !== 'postmigrate') await pause(20);
  client.close();

  // The migration's job removes the process a little later.
  let looks = 0;
  let kills = 0;
  const guests = {
    find: async () => (++looks < 8 ? { pid: child.pid } : undefined),
    exists: async () => false,
    record: async () => null,
    files: () => files,
    turns: { take: (_name, act) => act() },
    kill: async () => kills++,
  };
  const others = {
    agents: { find: async () => null },
    changes: { isTracked: () => false },
    status: { forget: () => undefined },
  };
  await stopGuest({ guests, ...others }, 'vm', 30_000);
  assert.equal(kills, 0);
});

test('a slow kill of one epoch spares the guest that has started meanwhile', async () => {
  let epoch = 2;
  const guests = {
    find: async () => ({ pid: epoch, tag: `uuid:${epoch}` }),
    exists: async () => true,
    record: async () => null,
    turns: { take: (_name, act) => act() },
    kill: async () => assert.equal(epoch++, 2),
  };
  await stopGuest({ guests, changes: { isTracked: () => false } }, 'vm', 0, false, undefined, 2);
  assert.equal(epoch, 3);
});
