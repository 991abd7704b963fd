/** The RBD driver on real Ceph, without an agent. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { after, type TestContext, test } from 'node:test';
import { templateOf } from '../../src/config/disk-templates.ts';
import type { Cluster, Params } from '../../src/config/model.ts';
import { runCommand } from '../../src/drivers/process/run-command.ts';
import { createRbdDriver } from '../../src/drivers/storage/rbd/rbd-driver.ts';
import { createTakeover } from '../../src/drivers/storage/takeover/takeover.ts';
import { storageContract } from '../../src/drivers/storage/testing/contract.ts';
import { accessPath, type DiskSpec, type StorageDriver } from '../../src/drivers/storage/types.ts';
import { withDiskFiles } from '../../src/drivers/storage/uri/uri-files.ts';
import { waitUntil } from '../cluster/support.ts';
import { type Ceph, ceph_user, isolateFromRealCeph, whyNoCeph, withCeph } from './support/ceph.ts';
import { checkSandboxedWrites } from './support/sandboxed-writer.ts';

const cluster = {} as Cluster;
const confirmed = (): Promise<void> => Promise.resolve();

function driverOf(node: string, params: Params = {}): StorageDriver {
  const diskParams = () => ({ 'user-id': ceph_user, ...params });
  return createRbdDriver({ cluster: () => cluster, nodeUuid: () => node, diskParams });
}

function newDisk(size = 8): DiskSpec {
  const named = { uuid: randomUUID(), instance_name: 'web1' };
  const logical_id = templateOf('rbd').logicalId({ ...named, location: '', sub_directory: null });
  return { ...named, index: 0, size, mode: 'rw', logical_id };
}

/** Creates a disk and opens it with qemu-io, which stands for a guest. */
async function openedDisk(t: TestContext, driver: StorageDriver) {
  const disk = newDisk();
  await driver.create(disk);
  const child = spawn('qemu-io', [
    '-f',
    'raw',
    '-t',
    'none',
    accessPath(await driver.activate(disk, 'exclusive')),
  ]);
  t.after(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  async function ask(command: string): Promise<string> {
    output = '';
    child.stdin.write(`${command}\n`);
    await waitUntil(() => /ops\/sec|failed/.test(output), `an answer to ${command}`, 120_000);
    return output;
  }
  await ask('read 0 512');
  await driver.clients!.record(disk);
  return { disk, child, ask, name: String(disk.logical_id[1]) };
}

function fencingTests(ceph: Ceph): void {
  const entries = async () => Object.keys(await ceph.blocklist());

  test('an image is not taken over while a client has it open', async (t) => {
    const driver = driverOf('n1');
    const host = {
      cluster: () => cluster,
      nodeUuid: () => 'n2',
      diskParams: () => ({ 'user-id': ceph_user }),
    };
    const takeover = createTakeover(host, new Map([['rbd', driver]]));
    const { disk, child } = await openedDisk(t, driver);
    await assert.rejects(takeover.needUnused('rbd', disk), /is in use by/);
    child.stdin.end();
    await once(child, 'exit');
    await takeover.needUnused('rbd', disk);
    assert.deepEqual(await takeover.measure('rbd', { ...disk, size: 4 }), { size_mib: 8 });
    await driver.remove(disk);
  });

  test('an evicted client cannot write, and its entry outlasts the next client', async (t) => {
    const { disk, child, ask } = await openedDisk(t, driverOf('n1'));
    assert.match(await ask('write -P 1 0 512'), /wrote/);
    child.kill('SIGSTOP');
    const next = driverOf('n2');
    await next.clients!.evict(disk, confirmed);
    await next.write(disk, 0, new Uint8Array(512).fill(2));
    child.kill('SIGCONT');
    assert.match(await ask('write -P 3 0 512'), /write failed/);
    assert.equal((await next.read(disk, 0, 512))[0], 2);
    const ends = Object.values(await ceph.blocklist());
    assert.ok(
      ends.some((end) => Date.parse(end) > Date.now() + 300 * 86_400_000),
      String(ends),
    );
    await next.remove(disk);
  });

  test('a client that Ceph has forgotten, and that has no lock, is evicted too', async (t) => {
    const { disk, child, ask, name } = await openedDisk(t, driverOf('n1'));
    child.kill('SIGSTOP');
    await waitUntil(
      async () => /none/.test(await ceph.run('rbd', 'status', name)),
      'the watch to expire',
      120_000,
      2_000,
    );
    await driverOf('n2').clients!.evict(disk, confirmed);
    child.kill('SIGCONT');
    assert.match(await ask('write 0 512'), /write failed/);
    await driverOf('n2').remove(disk);
  });

  test('neither an unconfirmed eviction nor a clean stop blocklists a client', async (t) => {
    const driver = driverOf('n1');
    const { disk, child, ask, name } = await openedDisk(t, driver);
    const before = await entries();
    await assert.rejects(
      driverOf('n2').clients!.evict(disk, () => Promise.reject(new Error('stale'))),
      /stale/,
    );
    await driver.deactivate(disk);
    assert.match(await ask('write 0 512'), /wrote/);
    assert.notEqual(await ceph.run('rados', '-p', 'rbd', 'listomapkeys', `skein_clients.${name}`), '');
    child.stdin.end();
    await once(child, 'exit');
    await driver.deactivate(disk);
    await driver.clients!.evict(disk, confirmed);
    assert.deepEqual(await entries(), before);
    await driver.remove(disk);
  });

  test('the image of a killed client is removed, and no object is left', async (t) => {
    const { disk, child, ask } = await openedDisk(t, driverOf('n1'));
    await ask('write 0 512');
    child.kill('SIGKILL');
    await driverOf('n2').remove(disk);
    assert.doesNotMatch(await ceph.run('rados', '-p', 'rbd', 'ls'), /skein_clients|rbd_(data|header|id)\./);
  });
}

function usageTests(ceph: Ceph): void {
  test('a disk keeps its own namespace, and a program sees it as a file of fixed size', async () => {
    await ceph.run('rbd', 'namespace', 'create', 'rbd/blue');
    const driver = driverOf('n1');
    const disk = { ...newDisk(), params: { namespace: 'blue' } };
    await driver.create(disk);
    assert.equal((await ceph.run('rbd', 'ls', 'rbd/blue')).trim(), disk.logical_id[1]);
    const path = accessPath(await driver.activate(disk, 'exclusive'));
    await withDiskFiles([{ path, size_mib: 8 }], {}, async ({ paths, prefix }) => {
      const script = 'truncate -s 0 "$0"; printf hello >"$0"';
      await runCommand([...prefix, '/bin/sh', '-c', script, ...paths], { timeout_ms: 60_000 });
      assert.doesNotMatch(readFileSync('/proc/mounts', 'utf8'), /skein-disks/);
    });
    assert.equal(Buffer.from(await driver.read(disk, 0, 5)).toString(), 'hello');
    assert.equal((await driver.info(disk)).size, 8);
    await driver.remove(disk);
  });

  test('a hole that a program punches into the file is refused, or reads as zeros', async () => {
    const driver = driverOf('n1');
    const disk = newDisk();
    await driver.create(disk);
    const path = accessPath(await driver.activate(disk, 'exclusive'));
    await withDiskFiles([{ path, size_mib: 8 }], {}, async ({ paths, prefix }) => {
      const script = 'printf hello >"$0"; fallocate -p -l 4096 "$0" || fallocate -z -l 4096 "$0"';
      await runCommand([...prefix, '/bin/sh', '-c', script, ...paths], { timeout_ms: 60_000 });
    });
    assert.deepEqual(Buffer.from(await driver.read(disk, 0, 5)), Buffer.alloc(5));
    await driver.remove(disk);
  });

  test('a missing pool, a wrong user and a disk that is too large give clear errors', async () => {
    for (const params of [{ pool: 'none' }, { namespace: 'none' }]) {
      await assert.rejects(driverOf('n1', params).create(newDisk()), /Ceph pool (rbd\/)?none does not exist/);
      await driverOf('n1', params).remove(newDisk());
    }
    await assert.rejects(driverOf('n1', { 'user-id': 'nobody' }).remove(newDisk()), /cannot connect to Ceph/);
    await assert.rejects(driverOf('n1').create(newDisk(1 << 20)), { code: 'no-space' });
    assert.deepEqual(await driverOf('n1').list(), []);
  });

  test('a Ceph that does not answer gives errors, and no eviction is reported as done', async (t) => {
    const driver = driverOf('n1');
    ceph.signal('mon', 'SIGSTOP');
    t.after(() => ceph.signal('mon', 'SIGCONT'));
    const [able, [usage]] = await Promise.all([
      driver.capabilities(),
      driver.pools(),
      assert.rejects(driver.create(newDisk()), /cannot connect to Ceph/),
      assert.rejects(driver.clients!.evict(newDisk(), confirmed), /cannot connect to Ceph/),
    ]);
    assert.match(able.reason, /cannot connect to Ceph/);
    assert.match(usage?.problem ?? '', /cannot connect to Ceph/);
  });
}

const skip = await whyNoCeph();
if (skip) test('the RBD driver', { skip });
else {
  await isolateFromRealCeph();
  const cleaning: (() => Promise<void>)[] = [];
  const ceph = await withCeph({ after: (clean) => void cleaning.push(clean) });
  after(() => Promise.all(cleaning.map((clean) => clean())));
  storageContract(
    'rbd',
    async (t) => {
      const driver = driverOf('n1');
      t.after(async () => {
        for (const path of await driver.list()) {
          const name = path.slice('rbd/'.length);
          await driver.remove({ ...newDisk(), uuid: name.slice(0, 36), logical_id: ['rbd', name] });
        }
      });
      return { cluster, driver };
    },
    { has_snapshots: true },
  );
  fencingTests(ceph);
  usageTests(ceph);
  test('the marker of a pool is seen by other nodes, and is no image', async () => {
    const [own, other] = [driverOf('n1').markers!, driverOf('n2').markers!];
    assert.deepEqual(await own.read('rbd'), []);
    const images = await driverOf('n1').list();
    await own.add('rbd', 'a');
    assert.deepEqual([await own.read('rbd', true), await other.read('rbd')], [['a'], ['a']]);
    assert.deepEqual(await driverOf('n1').list(), images);
    await other.remove('rbd', 'a');
    assert.deepEqual(await own.read('rbd'), []);
    await assert.rejects(own.read('absent'), /does not exist/);
  });
  test('a sandboxed guest writes to its image', () => checkSandboxedWrites(driverOf('n1'), newDisk()));
}
