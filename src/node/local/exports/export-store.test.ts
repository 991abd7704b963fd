import assert from 'node:assert/strict';
import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createExportDriver } from '../../../drivers/export/export-driver.ts';
import { readExportConfig } from '../../../ganeti/export-config.ts';
import { createFakeWorld } from '../../../ops/testing/fake-world.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { backupOf } from './backup.ts';
import { exportProblem } from './export-proof.ts';
import { completeExport, describeBackup } from './export-store.ts';

const ctx = {} as ActionContext;

function setUp(t: TestContext) {
  const top = mkdtempSync(join(tmpdir(), 'export-store-'));
  t.after(() => rmSync(top, { recursive: true }));
  const fake = createFakeWorld();
  const uuid = fake.addInstance('web', { template: 'file' });
  const backup = createExportDriver(top);
  const world = { state: fake.state, drivers: { backup } } as unknown as ActionWorld;
  const put = (file: string, text: string) => {
    mkdirSync(join(top, 'web'), { recursive: true });
    writeFileSync(join(top, 'web', file), text);
  };
  const describe = (path?: string) => describeBackup(world, { name: 'web', ...(path && { path }) }, ctx);
  return { top, uuid, world, backup, put, describe };
}

const ganetis = `[export]\nversion = 0\nos = image+default
[instance]\nname = web\ndisk_template = drbd\nhypervisor = kvm\ndisk0_dump = dump\ndisk0_size = 1024
nic0_mac = AA:00:00:00:00:01\nnic0_ip = None\nnic0_network = None\nnic0_mode = routed\nnic0_link = 100
[hypervisor]\nacpi = False\nserial_speed = 9600\nkernel_args = 1\nfuture = 1\nunused = False
[skein_hypervisor]\nuefi = True
[backend]\nmemory = 512\nvcpus = auto\nauto_balance = False
[os_private]\npassword = hunter2\n`;

test('an export of Ganeti is listed, and described with typed settings and without its secrets', async (t) => {
  const { top, backup, put, describe } = setUp(t);
  put('config.ini', ganetis);
  await assert.rejects(describe(), /dump is missing/);
  symlinkSync('config.ini', join(top, 'web', 'dump'));
  await assert.rejects(describe(), /not a regular file/);
  rmSync(join(top, 'web', 'dump'));
  put('dump', 'tar');
  const found = (await describe('/var/empty/missing/web'))!;
  assert.deepEqual(await backup.list(), ['web']);
  assert.deepEqual(
    [found.disk_template, found.hvparams, found.beparams],
    [
      'mirror',
      { acpi: false, serial_speed: 9600, kernel_args: '1', uefi: true },
      { maxmem: 512, minmem: 512, auto_balance: false },
    ],
  );
  assert.deepEqual(found.nics, [
    {
      name: null,
      network: null,
      mac: 'aa:00:00:00:00:01',
      ips: [],
      nicparams: { mode: 'routed', link: '100' },
    },
  ]);
  assert.deepEqual(found.disks[0]!.dump, { path: join(top, 'web', 'dump'), size_bytes: 3, by_script: true });
  assert.match(
    found.warnings!.join('\n'),
    /^private OS parameter password .*\nhypervisor parameter future=.*$/,
  );
  assert.doesNotMatch(JSON.stringify(found), /hunter2/);
  put('config.ini', ganetis.replace('image+default', ''));
  await assert.rejects(describe(), /is incomplete: it has 3 of 1073741824 bytes/);
});

test('an export of the former release, which has no config.ini, is raw', async (t) => {
  const { top, uuid, world, put, describe } = setUp(t);
  const old = backupOf(world.state, world.state.get('instances', uuid)!, 1);
  const { uuid: file, size } = old.disks[0]!;
  put('instance.json', JSON.stringify(old));
  put(file, '');
  truncateSync(join(top, 'web', file), size * 2 ** 20);
  assert.equal((await describe())!.disks[0]!.dump!.by_script, false);
});

test('an export needs whole dumps, can be completed twice, and names an OS only for a script', async (t) => {
  const { top, uuid, world, backup, describe } = setUp(t);
  const { os, disks } = world.state.get('instances', uuid)!;
  for (const by_script of [false, true]) {
    const args = { instance: uuid, name: 'web', time: 1, by_script, dump_bytes: [5] };
    await backup.openDraft('web', 'first');
    await backup.openDraft('web', 'second');
    assert.throws(() => backup.draft('web', 'first'), /export it again/);
    await backup.draft('web', 'second').write(disks[0]!, 0, Buffer.from('abc'));
    await assert.rejects(completeExport(world, args, ctx), /disk 0 is incomplete/);
    await backup.draft('web', 'second').finish(disks[0]!, 5);
    for (const _ of [1, 2]) await completeExport(world, args, ctx);
    assert.equal(
      readExportConfig(readFileSync(join(top, 'web', 'config.ini'), 'utf8')).os,
      by_script ? os : null,
    );
  }
  assert.deepEqual([(await describe())!.version, (await describe())!.disks[0]!.dump!.by_script], [2, true]);
  truncateSync(join(top, 'web', disks[0]!), 4);
  await assert.rejects(describe(), /it has 4 of 5 bytes/);
});

test('an export proves nothing if it is missing, replaced, or lacks a part of a disk', async (t) => {
  const { top, uuid, world, put } = setUp(t);
  const backup = backupOf(world.state, world.state.get('instances', uuid)!, 5);
  const { uuid: disk, size } = backup.disks[0]!;
  const problem = (time = 5) => exportProblem(world, { kind: 'export', name: 'web', disks: [disk], time });
  assert.equal(await problem(), 'is missing');
  put('instance.json', JSON.stringify(backup));
  assert.equal(await problem(), 'lacks disk 0');
  put(disk, 'data');
  assert.equal(await problem(), 'has only a part of disk 0');
  truncateSync(join(top, 'web', disk), size * 2 ** 20);
  assert.deepEqual([await problem(), await problem(6)], [null, 'was replaced by another export']);
});

test('a doubtful export is marked, and replaces a good one only on request', async (t) => {
  const { uuid, world, backup } = setUp(t);
  async function store(time: number, more: object): Promise<unknown> {
    await backup.begin('web');
    writeFileSync(String(backup.imageOf('web', 'disk-web', false)[1]), 'data');
    const args = { instance: uuid, name: 'web', time, by_script: false, dump_bytes: [4], ...more };
    await completeExport(world, args, ctx);
    return await backup.doubts!();
  }
  assert.deepEqual(await store(1, {}), []);
  await assert.rejects(store(2, { doubt: 'failed' }), /the good export of web is kept/);
  assert.equal(JSON.parse((await backup.describe('web'))!).time, 1);
  assert.deepEqual(await store(3, { doubt: 'failed', replace_good: true }), [
    { name: 'web', doubt: 'failed' },
  ]);
  assert.deepEqual(await store(4, { doubt: 'differs' }), [{ name: 'web', doubt: 'differs' }]);
  assert.deepEqual(await store(5, {}), []);
});
