import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { DiskSpec } from '../types.ts';
import { parseMetadata } from './drbd-volumes.ts';
import { createTakeover } from './takeover.ts';

const host = { cluster: () => undefined, nodeUuid: () => undefined, diskParams: () => ({}) };
const takeover = createTakeover(host, new Map());
const diskAt = (...logical_id: readonly string[]): DiskSpec => {
  return { uuid: 'disk', instance_name: 'web', index: 0, size: 8, mode: 'rw', logical_id };
};

test('a guest and its volume are found in the command line of its process', async () => {
  const [instance, volume] = [randomUUID(), `${randomUUID()}.ext.disk0`];
  const guest = spawn('sh', ['-c', 'read line', '-uuid', instance, `file=rbd:pool/${volume}`]);
  await once(guest, 'spawn');
  try {
    await assert.rejects(takeover.needStopped(instance), new RegExp(`process ${guest.pid}$`));
    await assert.rejects(takeover.needUnused('ext', diskAt('provider', volume)), /is in use/);
  } finally {
    guest.kill();
    await once(guest, 'exit');
  }
  await takeover.needStopped(instance);
  await takeover.needUnused('ext', diskAt('provider', volume));
});

test('an open Gluster file is found wherever its volume is mounted', async (t) => {
  const mount = await mkdtemp(join(tmpdir(), 'skein-takeover-'));
  t.after(() => rm(mount, { recursive: true }));
  const name = `ganeti/${randomUUID()}.0`;
  await mkdir(join(mount, 'ganeti'));
  const file = await open(join(mount, name), 'w');
  await assert.rejects(takeover.needUnused('gluster', diskAt('loop', name)), /is in use/);
  await file.close();
  await takeover.needUnused('gluster', diskAt('loop', name));
});

test('a volume without DRBD metadata is refused', () => {
  assert.throws(() => parseMetadata(Buffer.alloc(512), '/dev/vg/meta'), /has no DRBD 8 metadata/);
});
