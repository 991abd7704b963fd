import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { templateOf } from '../../../config/disk-templates.ts';
import type { Cluster, Params } from '../../../config/model.ts';
import { storageContract } from '../testing/contract.ts';
import { loopDevicesIn, loopDirectory, tracedProvider, whyNoLoopDevices } from '../testing/loop-devices.ts';
import { accessPath, type DiskSpec, type StorageDriver } from '../types.ts';
import { createExternalStorageDriver } from './external-storage.ts';

const skip = whyNoLoopDevices();
const mib = 1 << 20;

function driverIn(directory: string, node = 'n1'): StorageDriver {
  return createExternalStorageDriver({
    cluster: () => undefined,
    nodeUuid: () => node,
    diskParams: () => templateOf('ext').params ?? {},
    directories: { data: join(directory, node), run: directory, providers: [join(directory, 'providers')] },
  });
}

function newDisk(params: Params = {}, provider = 'traced'): DiskSpec {
  const uuid = randomUUID();
  const logical_id = [provider, `${uuid}.ext.disk0`];
  return { uuid, instance_name: 'web1', index: 0, size: 4, mode: 'rw', logical_id, params };
}

function setUp(t: TestContext) {
  const directory = loopDirectory(t);
  const provider = tracedProvider(directory);
  const contents = (disk: DiskSpec) => fs.readFileSync(join(provider.volumes, String(disk.logical_id[1])));
  return { directory, provider, contents, driver: driverIn(directory) };
}

describe('the provider loopfile', { skip }, () => {
  storageContract('ext', async (t) => {
    const directory = loopDirectory(t);
    process.env.LOOPFILE_DIR = directory;
    // External storage providers cannot list their volumes, so the test adds a `list` that reads the
    // directory.
    const driver = driverIn(directory);
    const pathOf = async (name: string) =>
      (await driver.info({ ...newDisk(), logical_id: ['loopfile', name] })).path;
    const list = () =>
      Promise.all(
        fs
          .readdirSync(directory)
          .filter((name) => /\.disk\d$/.test(name))
          .map(pathOf),
      );
    return {
      cluster: {} as Cluster,
      params: { provider: 'loopfile' },
      driver: { ...driver, list },
    };
  });
});

test("the scripts get Ganeti's environment, in Ganeti's order", { skip }, async (t) => {
  const { driver, provider, directory } = setUp(t);
  const disk = { ...newDisk({ tier: 'gold', 'total-iops': 5 }), name: 'root' };
  const told = (script: string) =>
    Object.fromEntries(
      Object.entries(provider.environment(script)).filter(([key]) => /^(VOL|EXTP)_/.test(key)),
    );
  const always = {
    VOL_NAME: disk.logical_id[1],
    VOL_UUID: disk.uuid,
    VOL_CNAME: 'root',
    EXTP_PROVIDER: 'traced',
    EXTP_ACCESS: 'kernelspace',
    EXTP_TIER: 'gold',
  };
  await driver.create(disk);
  assert.equal(provider.calls().join(), 'attach,create,attach,setinfo,attach,open True,close,detach');
  assert.deepEqual(told('create'), { ...always, VOL_SIZE: '4' });
  assert.deepEqual(told('setinfo'), { ...always, VOL_METADATA: 'originstname+web1' });
  await driver.grow({ ...disk, size: 6 });
  assert.deepEqual(told('grow'), { ...always, VOL_SIZE: '4', VOL_NEW_SIZE: '6' });
  provider.calls();
  for (const use of ['migration', 'exclusive', 'exclusive'] as const) await driver.activate(disk, use);
  assert.equal(provider.calls().join(), 'attach,close,open False,attach,open True');
  await driver.remove(disk);
  assert.equal(provider.calls().join(), 'attach,close,detach,remove');
  assert.deepEqual([told('remove'), loopDevicesIn(directory)], [always, []]);
});

test('scripts run only in the states in which Ganeti runs them', { skip }, async (t) => {
  const { driver, provider, directory } = setUp(t);
  const disk = newDisk();
  await driver.checkNew(disk);
  await driver.create(disk);
  assert.match(provider.calls().join(), /^space,create,attach,setinfo,/);
  await driver.tag(disk);
  assert.equal(provider.calls().join(), 'attach,setinfo,close,detach');
  assert.deepEqual(loopDevicesIn(directory), []);
  await driver.create(disk);
  assert.equal(provider.calls().join(), 'attach');
  await driver.remove(disk);
});

test('a restarted agent detaches a volume, unless a process has it open', { skip }, async (t) => {
  const { driver, directory } = setUp(t);
  const disk = newDisk();
  await driver.create(disk);
  const guest = fs.openSync(accessPath(await driver.activate(disk, 'exclusive')), 'r');
  await driverIn(directory).deactivate(disk);
  fs.closeSync(guest);
  assert.equal(loopDevicesIn(directory).length, 1);
  await driverIn(directory).deactivate(disk);
  assert.deepEqual(loopDevicesIn(directory), []);
});

test('new space is zeroed, and another node completes an interrupted grow', { skip }, async (t) => {
  const { driver, directory, contents } = setUp(t);
  const disk = newDisk();
  await driver.create(disk);
  assert.ok(contents(disk).equals(Buffer.alloc(4 * mib)));
  const data = Buffer.alloc(4 * mib, 'guest');
  await driver.activate(disk, 'exclusive');
  await driver.write(disk, 0, data);
  await driver.sync(disk);
  // The first program of the grow marks the volume as unfinished. The lease is lost before the second one can
  // zero the new space.
  let programs = 0;
  const admit = async () => assert.ok(++programs < 2, 'the lease is lost');
  await assert.rejects(driver.grow({ ...disk, size: 8 }, { admit, signal: t.signal }), /lease is lost/);
  assert.ok(contents(disk).includes('old'));

  const other = driverIn(directory, 'n2');
  assert.equal((await other.info(disk)).unfinished, true);
  await assert.rejects(other.activate(disk, 'migration'), /was not grown completely/);
  await other.grow(disk);
  assert.ok(contents(disk).equals(Buffer.concat([data, Buffer.alloc(4 * mib)])));
  assert.equal((await other.info(disk)).unfinished, undefined);
});

test('a repeated create zeroes only a volume that was left incomplete', { skip }, async (t) => {
  const { driver, provider, contents } = setUp(t);
  const disk = newDisk();
  for (const script of ['setinfo', 'remove']) provider.before(script, 'exit 1');
  await assert.rejects(driver.create(disk), /script "setinfo" failed with status 1/);
  assert.ok(contents(disk).includes('old'));
  provider.before('setinfo', '');
  await driver.create(disk);
  assert.ok(!contents(disk).includes('old'));
  await driver.activate(disk, 'exclusive');
  await driver.write(disk, 0, Buffer.from('guest'));
  await driver.create(disk);
  assert.ok(contents(disk).includes('guest'));
  await assert.rejects(driver.remove(disk), /script "remove" failed/);
});

test('a hanging script is killed, leaves no volume, and holds up no other volume', { skip }, async (t) => {
  const { driver, provider, directory } = setUp(t);
  const [slow, other] = [newDisk({ tier: 'slow' }), newDisk()];
  const release = join(directory, 'release');
  provider.before('setinfo', `while [ "$EXTP_TIER" = slow ] && [ ! -e ${release} ]; do sleep 0.1; done`);
  const waiting = driver.create(slow);
  await driver.create(other);
  fs.writeFileSync(release, '');
  await waiting;
  for (const disk of [slow, other]) await driver.remove(disk);

  provider.before('setinfo', 'echo waiting for the array >&2; sleep 600');
  await assert.rejects(driver.create(newDisk({ 'script-timeout': 2 })), {
    code: 'timeout',
    message:
      /^storage provider traced: script "setinfo" did not finish within 2 s and was killed: waiting for/,
  });
  assert.deepEqual([fs.readdirSync(provider.volumes), loopDevicesIn(directory)], [[], []]);
});

test('a disk that cannot be created is refused beforehand', async (t) => {
  const { driver, provider } = setUp(t);
  const check = (disk: DiskSpec) => driver.checkNew!(disk);
  await check(newDisk({ tier: 'gold' }));
  await assert.rejects(check(newDisk({}, '')), /has no storage provider/);
  await assert.rejects(check(newDisk({}, '../providers/traced')), /is not installed on this node/);
  await assert.rejects(
    check(newDisk({ teir: 'gold' })),
    /no parameter "teir": expected provider, access, pool, tier/,
  );
  await assert.rejects(check(newDisk({ pool: '../x' })), /script "space" failed with status 1: invalid pool/);
  provider.before('space', 'echo 100 3; exit');
  await assert.rejects(check(newDisk()), { code: 'no-space', message: /4 MiB are needed, 3 MiB are free/ });
  const reported = async () => (await driver.providers!()).find(({ name }) => name === 'traced');
  assert.deepEqual((await reported())?.space, { total_mib: 100, free_mib: 3 });
  fs.rmSync(join(provider.search_path, 'traced/detach'));
  assert.equal((await reported())?.reason, 'script "detach" is missing');
});
