import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { localHost } from '../source-host.ts';
import { parseInventory } from './esxi.ts';
import { openSource } from './source.ts';
import {
  descriptor,
  directoryWith,
  type Files,
  sectors,
  vmfsSparse,
  vmxText,
  writeFiles,
} from './testing/files.ts';

function guest(directory: string, settings: Record<string, string> = {}): Files {
  const devices = {
    'ide0:0.present': 'TRUE',
    'ide0:0.fileName': 'web.vmdk',
    'ethernet0.present': 'TRUE',
    'ethernet0.networkName': 'VM Network',
  };
  return {
    [`${directory}/web.vmx`]: vmxText({ ...devices, ...settings }),
    [`${directory}/web.vmdk`]: descriptor('VMFS "web-flat.vmdk"'),
    [`${directory}/web-flat.vmdk`]: Buffer.alloc(sectors * 512),
  };
}

const open = (path: string, ...allowed: string[]) => openSource({ host: localHost(), path, allowed });

async function dataFiles(path: string, ...allowed: string[]): Promise<string[]> {
  const { content } = await (await open(path, ...allowed)).describe('web');
  const layers = content.disks.flatMap((disk) => (disk.kind === 'chain' ? disk.layers : []));
  return layers.flatMap((layer) => (layer.format === 'vmdk' ? layer.extents[0]!.file.path : []));
}

test('a datastore lists its guests, by path if their names are equal', async (t) => {
  const source = await open(directoryWith(t, { ...guest('ä $(b)'), ...guest('-c'), 'd/db.vmtx': '' }));
  assert.deepEqual(await source.list(), ['-c/web.vmx', 'db', 'ä $(b)/web.vmx']);
  assert.equal((await source.describe('ä $(b)/web.vmx')).machine.disks[0]!.size_bytes, sectors * 512);
  await assert.rejects(source.describe('web'), /more than one/);
});

test('a disk on another datastore is not mistaken for its namesake', async (t) => {
  for (const name of [
    '/vmfs/volumes/2-b/web/web.vmdk',
    '[fast one] web/web.vmdk',
    'D:\\VMs\\web\\web.vmdk',
  ]) {
    const root = directoryWith(t, {
      ...guest('a/web', { 'ide0:1.present': 'TRUE', 'ide0:1.fileName': name }),
      ...guest('b/web'),
    });
    const [a, b] = [`${root}/a`, `${root}/b`];
    await assert.rejects(dataFiles(a), /does not exist here/);
    await assert.rejects(dataFiles(a, a), /both lead to/);
    await assert.rejects(dataFiles(a, a, b), /could be/);
    assert.deepEqual(await dataFiles(a, b), [`${a}/web/web-flat.vmdk`, `${b}/web/web-flat.vmdk`]);
  }
});

test("an absolute path into the guest's own directory is found, and a neighbour's disk is refused", async (t) => {
  const home = '/vmfs/volumes/1-a/web';
  const root = directoryWith(t, {
    ...guest('web', { 'ide0:0.fileName': `${home}/web.vmdk`, 'sched.swap.derivedName': `${home}/w.vswp` }),
    ...guest('other', { 'ide0:0.fileName': '../web/web.vmdk' }),
    ...guest('old', {
      'ide0:0.fileName': '/vmfs/volumes/2-b/old/web.vmdk',
      'sched.swap.derivedName': `${home}/w.vswp`,
    }),
  });
  await assert.rejects(dataFiles(`${root}/old/web.vmx`, root), /may be an old copy/);
  assert.deepEqual(await dataFiles(`${root}/web/web.vmx`), [`${root}/web/web-flat.vmdk`]);
  await assert.rejects(dataFiles(`${root}/other/web.vmx`), /outside/);
});

test('an old base is refused, and the current delta is followed', async (t) => {
  const delta = descriptor('VMFSSPARSE "web-000001-delta.vmdk"', 'b', ['web.vmdk', 'a']);
  const root = directoryWith(t, {
    ...guest('.'),
    'web-000001.vmdk': delta,
    'web-000001-delta.vmdk': vmfsSparse(0, 1),
  });
  await assert.rejects(dataFiles(root), /"web-000001.vmdk" has a newer state/);
  writeFiles(root, {
    'web.vmsd': 'snapshot0.uid = "1"\nsnapshot0.disk0.fileName = "web.vmdk"\nsnapshot0.disk0.node = "ide0:0"',
  });
  await assert.rejects(dataFiles(root), /old state of a snapshot/);
  writeFiles(root, { ...guest('.', { 'ide0:0.fileName': 'web-000001.vmdk' }), 'web-000002.vmdk': delta });
  assert.deepEqual(await dataFiles(root), [`${root}/web-000001-delta.vmdk`, `${root}/web-flat.vmdk`]);
  assert.match(
    (await (await open(root)).describe('web')).machine.left_out.join(),
    /^snapshots.*unused.*000002/,
  );
});

test('files can show that a guest is in use, but never that it is stopped', async (t) => {
  const state = async (files: Files) =>
    (await open(directoryWith(t, { ...guest('.'), ...files }))).state('web');
  const signs = ['web.vmx.lck/M1.lck', '.lck-01', 'web-1.vswp', '56.vmem'].map((name) => ({ [name]: '' }));
  for (const files of [...signs, guest('.', { 'checkpoint.vmState': 'web.vmss' })])
    assert.deepEqual(
      (await state(files)).obstacles.map(({ remedy }) => remedy),
      [null],
    );
  const { obstacles, unknown } = await state({ 'web-Snapshot1.vmem': '' });
  assert.deepEqual([obstacles, typeof unknown], [[], 'string']);
});

const dump = (fields: Record<string, string | number>): string =>
  Object.entries(fields)
    .map(([name, value]) => `   ${name} = ${JSON.stringify(value)}, \n`)
    .join('');

/** A stand-in for ESXi, whose vim-cmd prints the file that has the name of its command. */
function esxi(t: TestContext) {
  const root = directoryWith(t, guest('web'));
  const vmPathName = `[] ${root}/web/web.vmx`;
  const report = (fields: Record<string, string>): void =>
    writeFiles(root, {
      'vmsvc/get.summary': dump({
        connectionState: 'connected',
        powerState: 'poweredOff',
        vmPathName,
        ...fields,
      }),
    });
  report({});
  writeFiles(root, {
    'vim-cmd': `#!/bin/sh\ncat "${root}/$1"`,
    esxcli: '#!/bin/sh\necho "VM Network  vSwitch0      1     20"',
    'vmsvc/getallvms': `Vmid   Name\n7      web   ${vmPathName}   otherGuest   vmx-19\n`,
    'hostsvc/hostsummary': '   managementServerIp = <unset>, \n',
    'hostsvc/autostartmanager/get_autostartseq': '(vim.host.AutoStartManager.AutoPowerInfo) []',
  });
  const host = localHost({ PATH: `${root}:${process.env['PATH']}` });
  return { root, report, at: (path: string | null) => openSource({ host, path, allowed: [] }) };
}

test('the inventory may have blanks, brackets and annotations of several lines', () => {
  const rows = parseInventory(
    '12   a [old] b     [store (1)] a b/a b.vmx    otherGuest   vmx-08    Has\n2 disks\n',
  );
  assert.deepEqual(
    rows.map(({ name, path }) => [name, path]),
    [['a [old] b', '/vmfs/volumes/store (1)/a b/a b.vmx']],
  );
});

test('ESXi gives the VLAN and the state, also for a path', async (t) => {
  const { root, at } = esxi(t);
  for (const source of [await at(null), await at(`${root}/web/web.vmx`)]) {
    assert.equal((await source.describe('web')).machine.nics[0]!.vlan, 20);
    assert.deepEqual(await source.state('web'), { obstacles: [], unknown: null });
  }
});

test('autostart is turned off before the shutdown, and both can be undone', async (t) => {
  const { root, report, at } = esxi(t);
  report({ powerState: 'poweredOn' });
  const entry = (vmid: number): string =>
    `(AutoPowerInfo) {\n key = 'vim.VirtualMachine:${vmid}',\n${dump({ startOrder: vmid + 1, startDelay: -1, waitForHeartbeat: 'no', startAction: 'powerOn', stopDelay: 9, stopAction: 'suspend' })}}`;
  writeFiles(root, { 'hostsvc/autostartmanager/get_autostartseq': entry(70) + entry(7), 'web/web.vswp': '' });
  const { obstacles } = await (await at(null)).state('7');
  assert.deepEqual(
    obstacles.flatMap(({ remedy }) => [remedy?.argv.join(' '), remedy?.undo.join(' ')]),
    [
      'vim-cmd hostsvc/autostartmanager/update_autostartentry -- 7 none -1 8 suspend 9 no',
      'vim-cmd hostsvc/autostartmanager/update_autostartentry -- 7 powerOn -1 8 suspend 9 no',
      'vim-cmd vmsvc/power.shutdown 7',
      'vim-cmd vmsvc/power.on 7',
    ],
  );
});

test('some obstacles on ESXi have no remedy', async (t) => {
  const { report, at } = esxi(t);
  for (const fields of [
    { powerState: 'suspended' },
    { dasProtected: 'true' },
    { vmPathName: '[a] b.vmx' },
    { powerState: 'poweredOn', toolsRunningStatus: 'guestToolsNotRunning' },
  ] as Record<string, string>[]) {
    report(fields);
    assert.deepEqual(
      (await (await at(null)).state('web')).obstacles.map(({ remedy }) => remedy),
      [null],
    );
  }
});

test('the state is unknown under vCenter, and when a command fails', async (t) => {
  const { root, at } = esxi(t);
  const source = await at(null);
  writeFiles(root, { 'hostsvc/hostsummary': dump({ managementServerIp: '192.0.2.1' }) });
  assert.match((await source.state('web')).unknown!, /vCenter manages/);
  for (const [command, doubt] of [
    ['hostsvc/hostsummary', /may manage/],
    ['hostsvc', /autostart/],
    ['vmsvc', /power state/],
  ] as const) {
    rmSync(`${root}/${command}`, { recursive: true });
    assert.match((await source.state('web')).unknown!, doubt);
  }
  await assert.rejects(at(null), /getallvms" failed/);
});
