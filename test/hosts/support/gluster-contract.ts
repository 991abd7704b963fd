/** The Gluster driver on a real server. test/hosts/gluster.test.ts runs this in namespaces of its own. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { templateOf } from '../../../src/config/disk-templates.ts';
import type { Cluster, Params } from '../../../src/config/model.ts';
import { createGlusterDriver } from '../../../src/drivers/storage/gluster/gluster-files.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';
import { accessPath, type DiskSpec } from '../../../src/drivers/storage/types.ts';
import { createUriIo } from '../../../src/drivers/storage/uri/uri-io.ts';
import { checkSandboxedWrites } from './sandboxed-writer.ts';

const [host = ''] = process.argv.slice(2);
const driver = createGlusterDriver({
  cluster: () => undefined,
  nodeUuid: () => 'n1',
  diskParams: () => ({ ...templateOf('gluster').params, host }),
});

/** Returns a disk whose file is named as Ganeti names it, after the instance's UUID and not the disk's. */
function newDisk(params: Params = {}): DiskSpec {
  const logical_id = ['loop', `ganeti/${randomUUID()}.0`];
  return { uuid: randomUUID(), instance_name: 'web1', index: 0, size: 8, mode: 'rw', logical_id, params };
}

storageContract('gluster', async (t) => {
  t.after(async () => {
    for (const path of await driver.list()) fs.rmSync(path);
  });
  return { cluster: {} as Cluster, driver };
});

for (const access of ['kernelspace', 'userspace'])
  test(`a sandboxed guest writes with access=${access}`, () =>
    checkSandboxedWrites(driver, newDisk({ access })));

test('nothing can be written while the volume is not mounted, and the next use mounts it again', async () => {
  const disk = newDisk();
  await driver.create(disk);
  const mount = dirname(dirname((await driver.info(disk)).path));
  execFileSync('umount', [mount], { timeout: 30_000 });
  assert.throws(() => fs.mkdirSync(join(mount, 'ganeti')), { code: 'EROFS' });
  assert.equal((await driver.info(disk)).size, 8);
});

test('a volume whose client has died is mounted again', async () => {
  const disk = newDisk();
  await driver.create(disk);
  // This PID namespace contains only the test's own processes.
  const clients = execFileSync('pidof', ['glusterfs'], { encoding: 'utf8' }).trim().split(' ');
  for (const pid of clients) process.kill(Number(pid), 'SIGKILL');
  assert.throws(() => fs.statfsSync(`/run/skein/gluster/${host}_24007_gv0`));
  assert.equal((await driver.info(disk)).size, 8);
});

test('a volume that cannot be mounted is refused', async () => {
  await assert.rejects(driver.checkNew!(newDisk({ volume: 'gv1' })), /cannot mount Gluster volume gv1/);
  await assert.rejects(driver.create(newDisk({ port: 9 })), /cannot mount Gluster volume gv0/);
  await assert.rejects(driver.create(newDisk({ volume: '../x' })), /invalid Gluster volume/);
});

test('with access=userspace, QEMU reaches the same data by the URI', async () => {
  const disk = newDisk({ access: 'userspace' });
  await driver.create(disk);
  await driver.write(disk, 0, Buffer.from('agent'));
  await driver.sync(disk);
  const access = await driver.activate(disk, 'exclusive');
  assert.equal(access.kind, 'uri');
  const qemu = createUriIo(() => accessPath(access));
  try {
    assert.equal(Buffer.from(await qemu.read(disk, 0, 5)).toString(), 'agent');
    await qemu.write(disk, 0, Buffer.from('guest'));
    await qemu.sync(disk);
  } finally {
    await qemu.close(disk);
  }
  assert.equal(Buffer.from(await driver.read(disk, 0, 5)).toString(), 'guest');
});
