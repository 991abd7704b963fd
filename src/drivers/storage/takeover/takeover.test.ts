import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, open, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { templateOf } from '../../../config/disk-templates.ts';
import { createAdoptedDeviceDriver } from '../blockdev/adopted-devices.ts';
import { createExternalStorageDriver } from '../ext/external-storage.ts';
import {
  attachLoopDevice,
  loopDevicesIn,
  loopDirectory,
  tracedProvider,
  whyNoLoopDevices,
} from '../testing/loop-devices.ts';
import type { DiskSpec } from '../types.ts';
import { parseMetadata } from './drbd-volumes.ts';
import { createTakeover } from './takeover.ts';

const skip = whyNoLoopDevices();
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

test('a block device that is open is refused, and one that this node lacks is not', { skip }, async (t) => {
  const directory = loopDirectory(t);
  await symlink(attachLoopDevice(join(directory, 'image'), Buffer.alloc(9 << 20)), join(directory, 'lun'));
  const here = createTakeover(host, new Map([['blockdev', createAdoptedDeviceDriver(directory)]]));
  const [disk, missing] = [
    diskAt('manual', join(directory, 'lun')),
    diskAt('manual', join(directory, 'other')),
  ];
  const device = await open(join(directory, 'lun'), 'r');
  await assert.rejects(here.needUnused('blockdev', disk), /is in use/).finally(() => device.close());
  for (const each of [disk, missing]) await here.needUnused('blockdev', each);
  assert.deepEqual(await here.measure('blockdev', disk), { size_mib: 9 });
  await assert.rejects(here.measure('blockdev', missing), /does not exist/);
});

test("a provider's volume is measured, and is not left attached", { skip }, async (t) => {
  const directory = loopDirectory(t);
  const { volumes } = tracedProvider(directory);
  await writeFile(join(volumes, 'a.ext.disk0'), Buffer.alloc(9 << 20));
  const directories = { data: directory, run: directory, providers: [join(directory, 'providers')] };
  const driver = createExternalStorageDriver({
    ...host,
    diskParams: () => templateOf('ext').params!,
    directories,
  });
  const here = createTakeover(host, new Map([['ext', driver]]));
  assert.deepEqual(await here.measure('ext', diskAt('traced', 'a.ext.disk0')), { size_mib: 9 });
  assert.deepEqual(loopDevicesIn(directory), []);
});

test('a volume without DRBD metadata is refused', () => {
  assert.throws(() => parseMetadata(Buffer.alloc(512), '/dev/vg/meta'), /has no DRBD 8 metadata/);
});
