/** Tests what all imports from other hypervisors share, with a VMware guest at a mounted path. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { onWorkstation } from '../hosts/workstation/support.ts';
import { installed } from './installation.ts';
import { cli, cliOk, rows, waitUntil, withLab } from './support.ts';

function writeGuest(dir: string, name: string, last_octet: string, memory_mib = 128): Buffer {
  const data = randomBytes(2 << 20);
  const write = (file: string, content: string | Buffer) => fs.writeFileSync(join(dir, name, file), content);
  fs.mkdirSync(join(dir, name), { recursive: true });
  write('a disk-flat.vmdk', data);
  write(
    'a disk.vmdk',
    '# Disk DescriptorFile\nversion=1\nCID=00000001\nparentCID=ffffffff\ncreateType="vmfs"\nRW 4096 VMFS "a disk-flat.vmdk"\n',
  );
  const settings = {
    'config.version': 8,
    'virtualHW.version': 13,
    displayName: name,
    guestOS: 'debian10-64',
    memSize: memory_mib,
    'scsi0.present': true,
    'scsi0.virtualDev': 'pvscsi',
    'scsi0:0.present': true,
    'scsi0:0.fileName': 'a disk.vmdk',
    'ethernet0.present': true,
    'ethernet0.virtualDev': 'vmxnet3',
    'ethernet0.networkName': 'VM Network',
    'ethernet0.addressType': 'static',
    'ethernet0.address': `00:50:56:00:00:${last_octet}`,
  };
  write(
    `${name}.vmx`,
    Object.entries(settings)
      .map(([key, value]) => `${key} = "${value}"\n`)
      .join(''),
  );
  return data;
}

test('guests arrive whole on any node, and a failed import leaves no instance', {
  timeout: 300_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm' });
  const [store = '', temp = '', pool = ''] = ['store', 'temp', 'pool'].map((name) => join(lab.dir, name));
  for (const dir of [temp, pool]) fs.mkdirSync(dir);
  await cliOk(lab, 'n1', ['storage', 'pool', 'add', 'bulk', '--shared-dir', pool]);
  const [web, db] = [writeGuest(store, 'web', '01'), writeGuest(store, 'db', '02')];
  writeGuest(store, 'xxl', '03', 4 << 20);
  const run = (line: string) =>
    cli(lab, 'n1', ['import', 'vmware', store, '--temp-dir', temp, ...line.split(' ')]);
  const instances = async () =>
    (await rows(lab, 'n1', 'instance')).map(({ name, status }) => `${name} ${status}`);
  const diskOf = (dir: string, name: string) =>
    fs.readFileSync(fs.globSync(join(dir, '**', name, '*-*-*-*'))[0]!);

  const listed = await run('--list');
  assert.match(
    listed.stdout,
    /xxl: .*Cannot be imported: .*2 of 3 guests can be imported, and/s,
    listed.stderr,
  );
  assert.match((await run('web')).stderr, /state of web is unknown.*--confirm-stopped/s);
  assert.match((await run('web xxl --confirm-stopped --start')).stderr, /cannot import xxl/);
  assert.deepEqual(await instances(), []);

  assert.match((await run('web --dry-run --allow-path absent')).stderr, /--allow-path absent/);
  assert.match((await run('web --start --network VMNetwork=br0')).stderr, /no NIC is on.*VM Network/s);

  // From a workstation, the disks go through the image catalog.
  const workstation = await onWorkstation(lab, 'desk', 'admin');
  const remotely = async (line: string) => ({
    stderr: (await workstation(`import vmware ${store} --temp-dir ${temp} ${line}`)).err,
  });
  const unpause = async () =>
    cliOk(lab, 'n1', ['filter', 'delete', String((await rows(lab, 'n1', 'filter'))[0]!['uuid'])]);
  const adding = '[["opcode", ["=", "OP_ID", "OP_IMAGE_ADD"]]]';
  await cliOk(lab, 'n1', ['filter', 'add', '--predicates', adding, '--action', 'PAUSE']);
  const args = [
    'import',
    'vmware',
    store,
    'web',
    '--temp-dir',
    temp,
    '--confirm-stopped',
    '-n',
    'n2',
    '-t',
    'file',
  ];
  const child = spawn(installed('skein'), args, {
    stdio: 'ignore',
    env: { ...process.env, SKEIN_CONFIG_DIR: join(lab.dir, 'workstation'), SKEIN_REMOTE: 'desk' },
  });
  const lastJob = async () => (await cli(lab, 'n1', ['job', 'list'])).stdout.trim().split('\n').at(-1)!;
  await waitUntil(async () => (await lastJob()).includes('IMAGE_ADD'), 'the job for the image');
  child.kill('SIGINT');
  await once(child, 'exit');
  assert.match(await lastJob(), /canceled +IMAGE_ADD/);
  await unpause();

  // The filter pauses the creation after the copy, but not its dry runs.
  const paused = '[["opcode", ["&", ["=", "OP_ID", "OP_INSTANCE_CREATE"], ["!", ["?", "dry_run"]]]]]';
  await cliOk(lab, 'n1', ['filter', 'add', '--predicates', paused, '--action', 'PAUSE']);
  const changing = remotely('web --confirm-stopped -n n2 -t file');
  await waitUntil(async () => (await rows(lab, 'n1', 'image')).length > 0, 'the disk is in the catalog');
  fs.writeFileSync(join(store, 'web', 'a disk-flat.vmdk'), web.fill(7, 0, 512));
  await unpause();
  assert.match((await changing).stderr, /changed on the source during the import/);
  assert.deepEqual([await instances(), await rows(lab, 'n1', 'image'), fs.readdirSync(temp)], [[], [], []]);

  // An administrator uses the instance just before the import notices a change.
  for (const stops_again of [false, true]) {
    const removing = adding.replace('ADD', 'REMOVE');
    await cliOk(lab, 'n1', ['filter', 'add', '--predicates', removing, '--action', 'PAUSE']);
    const overtaken = remotely('web --confirm-stopped -n n2 -t file');
    await waitUntil(
      async () => /(queued|waiting) +IMAGE_REMOVE/.test(await lastJob()),
      'the paused clean-up',
    );
    await cliOk(lab, 'n1', ['instance', 'start', 'web']);
    if (stops_again) await cliOk(lab, 'n1', ['instance', 'stop', '--timeout', '0', 'web']);
    fs.writeFileSync(join(store, 'web', 'a disk-flat.vmdk'), web.fill(stops_again ? 9 : 8, 0, 512));
    await unpause();
    assert.match((await overtaken).stderr, /is kept because it may have been used.*changed on the source/s);
    await cliOk(lab, 'n1', ['instance', 'remove', '-f', '--shutdown-timeout', '0', 'web']);
  }

  // From here on, the disks must reach this node and the others without the catalog.
  await cliOk(lab, 'n1', ['filter', 'add', '--predicates', adding, '--action', 'REJECT']);
  const direct = await run('web --confirm-stopped -n n1:n2 -t mirror --test-boot');
  assert.match(direct.stderr, /Imported web as web on n1/);
  assert(diskOf(join(lab.dir, 'n1'), 'web').equals(web));
  const sent = await run('db --confirm-stopped -n n2 -t sharedfile --pool bulk --start');
  assert.match(sent.stderr, /Imported db as db on n2.*Started db/s);
  assert(diskOf(pool, 'db').equals(db));
  await waitUntil(async () => (await instances()).includes('db running'), "n2's report of the started guest");
  assert.deepEqual(await instances(), ['db running', 'web ADMIN_down', 'web-test running']);
  const macs = (await rows(lab, 'n1', 'instance')).map((row) => row['nic.macs']);
  assert.deepEqual(macs, [['00:50:56:00:00:02'], ['00:50:56:00:00:01'], []]);
  assert.deepEqual([await rows(lab, 'n1', 'image'), fs.readdirSync(temp)], [[], []]);
  assert.match((await run('web --confirm-stopped')).stderr, /already exists/);
});
