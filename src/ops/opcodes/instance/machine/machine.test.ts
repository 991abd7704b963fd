/** Which machine an instance has after each job, and what the jobs say beforehand. */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { saveMachine } from '../../../../config/instances/machine/saved.ts';
import { signCertificate } from '../../../../drivers/transfer/domain-secret.ts';
import { makeKey } from '../../../../drivers/transfer/transfer-keys.ts';
import { fakeBackupAnswer } from '../../../testing/fake-backups.ts';
import { createFakeWorld } from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import { machineNote } from './sent-machine.ts';

const disks = [{ size: 128 }, { size: 128 }, { size: 128 }];
const usual = { pnode: 'n1', start: false, disk_template: 'file' };

/** The instance `web` has lost its first disk and NIC, so its machine is not one that could be derived. */
async function cluster(t, given = {}) {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'] } });
  // Serial numbers need UUIDs in the usual form.
  const ports = (hooks) => ({ ...world.ports(hooks), uuid: randomUUID });
  t.after(lead({ ...world, ports }, 1).stop);
  async function run(name, more = {}) {
    const result = await runOp(world, {
      OP_ID: `OP_${name}`,
      ...(!name.startsWith('CLUSTER') && { instance_name: 'web' }),
      ...more,
    });
    const job = world.state.list('jobs').at(-1);
    assert.equal(job.status, 'success', String(result));
    return job.ops[0].log.map(([, , , text]) => text).join('\n');
  }
  const find = (name) => world.state.list('instances').find((each) => each.name === name);
  const machine = (name = 'web') => saveMachine(world.state, find(name));
  await run('INSTANCE_CREATE', {
    ...usual,
    mode: 'create',
    no_install: true,
    disks,
    nics: [{}, {}, {}],
    ...given,
  });
  await run('INSTANCE_SET_PARAMS', { disks: [['remove', 0, {}]], nics: [['remove', 0, {}]] });
  const importAs = (instance_name) =>
    run('INSTANCE_CREATE', { ...usual, mode: 'import', src_path: 'web', instance_name, disks: [], nics: [] });
  return { world, run, find, machine, importAs, original: machine() };
}

const identity = ({ system_uuid, cloud_init_id, disks }) => [
  system_uuid,
  cloud_init_id,
  ...disks.map(({ serial }) => serial),
];
const places = ({ disks, nics }) => [disks, nics].map((devices) => devices.map(({ ordinal }) => ordinal));

function assertIsCopy(copy, original) {
  assert.deepEqual(
    identity(copy).filter((value) => identity(original).includes(value)),
    [],
  );
  assert.deepEqual(places(copy), [
    [1, 2],
    [1, 2],
  ]);
}

test('conversions and a detached mirrored disk keep the machine', async (t) => {
  const { run, machine, original, world } = await cluster(t);
  await run('INSTANCE_SET_PARAMS', { disk_template: 'mirror', remote_node: 'n2' });
  assert.deepEqual(machine(), original);
  await run('INSTANCE_SET_PARAMS', { disks: [['detach', 1, {}]] });
  const { uuid } = world.state.list('disks').find(({ detached }) => detached);
  await run('INSTANCE_SET_PARAMS', { disks: [['attach', -1, { uuid }]] });
  assert.deepEqual(machine(), original);
});

test('only an import that replaces the original has its identity', async (t) => {
  const { run, machine, importAs, original } = await cluster(t);
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  await run('INSTANCE_CLONE', { new_name: 'clone', start: false });
  assertIsCopy(machine('clone'), original);
  await run('INSTANCE_RENAME', { new_name: 'old', name_check: false, ip_check: false });
  assert.match(await importAs('web'), /another instance has its identity/);
  assertIsCopy(machine(), original);
  for (const instance_name of ['old', 'web']) await run('INSTANCE_REMOVE', { instance_name });
  await importAs('copy');
  assertIsCopy(machine('copy'), original);
  await importAs('web');
  assert.deepEqual(machine(), original);
});

test('an import keeps the chipset and the models of devices that were inherited, unless others are asked for', async (t) => {
  const { run, machine, importAs, original } = await cluster(t);
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  await run('INSTANCE_REMOVE');
  await run('CLUSTER_SET_PARAMS', {
    hvparams: { kvm: { machine_version: 'q35', disk_type: 'sata', nic_type: 'e1000' } },
  });
  await importAs('web');
  assert.deepEqual(machine(), original);
  const asked = { mode: 'import', src_path: 'web', disks: [], nics: [], hvparams: { nic_type: 'rtl8139' } };
  await run('INSTANCE_CREATE', { ...usual, ...asked, instance_name: 'copy' });
  assert.deepEqual(machine('copy').models, { disk_type: 'paravirtual', nic_type: 'rtl8139' });
});

test('an import into a reservation keeps the machine', async (t) => {
  const { run, machine, original } = await cluster(t);
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  await run('INSTANCE_REMOVE');
  const reserved = { ...usual, disks: disks.slice(1), nics: [{}, {}] };
  await run('INSTANCE_CREATE', { ...reserved, mode: 'create', no_install: true, forthcoming: true });
  await run('INSTANCE_CREATE', { ...reserved, mode: 'import', src_path: 'web', commit: true });
  assert.deepEqual(machine(), original);
});

test('an imported disk gets another serial number if the original disk still exists', async (t) => {
  const { run, machine, importAs, original } = await cluster(t);
  await run('BACKUP_EXPORT', { target_node: 'n3' });
  await run('INSTANCE_SET_PARAMS', { disks: [['detach', 1, {}]] });
  await run('INSTANCE_REMOVE');
  assert.match(await importAs('web'), /disk 1 gets a new serial number/);
  assert.deepEqual(
    identity(machine()).map((value, at) => value === identity(original)[at]),
    [true, true, true, false],
  );
});

test('a removed instance gets its machine back from a backup of release 0.3.0', async (t) => {
  const { world, run, machine } = await cluster(t);
  await run('INSTANCE_REMOVE');
  await runOp(world, { OP_ID: 'OP_BACKUP_TARGET_ADD', target: 'nas', kind: 'shared', location: '/srv/nas' });
  const stored = fakeBackupAnswer('backup.find', 'web');
  const [first, second] = ['1', '2'].map((digit) => `${digit.repeat(8)}-1111-4111-8111-111111111111`);
  const disk = { ...stored.settings.disks[0], uuid: '0123abcd-4567-4def-89ab-cdef01234567' };
  const settings = { ...stored.settings, hypervisor: 'kvm', disks: [disk] };
  world.backup_answers = { 'backup.find': { ...stored, settings, owner: first, instance_uuid: second } };
  await run('BACKUP_RESTORE', { target: 'nas', new_name: 'web' });
  assert.deepEqual(identity(machine()), [second, first, '0123abcd45674def89ab']);
});

test('a move between clusters keeps the machine if it keeps the name or a MAC address', async (t) => {
  const { world, run, find, machine, original } = await cluster(t);
  const { cert } = await makeKey([], machineNote(world.state, find('web')));
  const { mac } = find('web').nics[0];
  await run('INSTANCE_REMOVE');
  const source = {
    mode: 'remote-import',
    source_instance_name: 'web',
    source_handshake: [0, 'digest', 'salt'],
    source_x509_ca: signCertificate('secret', cert),
  };
  for (const [instance_name, nics, is_kept] of [
    ['web', [{}, {}], true],
    ['renamed', [{ mac }, {}], true],
    ['copy', [{}, {}], false],
  ]) {
    await run('INSTANCE_CREATE', { ...usual, ...source, instance_name, disks: disks.slice(1), nics });
    if (is_kept) assert.deepEqual(machine(instance_name), original);
    else assertIsCopy(machine(instance_name), original);
    await run('INSTANCE_REMOVE', { instance_name });
  }
});

test('a reinstallation makes disk 0 the first disk again, and keeps everything else', async (t) => {
  const { run, machine } = await cluster(t, { os_type: 'noop' });
  await run('INSTANCE_SET_PARAMS', {
    disks: [
      ['add', 0, { size: 128 }],
      ['add', 0, { size: 128 }],
    ],
  });
  const before = machine();
  assert.deepEqual(places(before)[0], [0, 3, 1, 2]);
  await run('INSTANCE_REINSTALL');
  assert.deepEqual(
    [identity(machine()), places(machine())],
    [
      identity(before),
      [
        [0, 1, 2, 3],
        [1, 2],
      ],
    ],
  );
});

test('a system UUID that is set by hand is compared with those of the other instances', async (t) => {
  const { run, original } = await cluster(t);
  const hvparams = { smbios_uuid: original.system_uuid };
  const twin = {
    ...usual,
    instance_name: 'twin',
    mode: 'create',
    no_install: true,
    disks,
    nics: [],
    hvparams,
  };
  assert.doesNotMatch(await run('INSTANCE_SET_PARAMS', { hvparams }), /another instance/);
  assert.match(await run('INSTANCE_CREATE', twin), /another instance has the system UUID/);
  assert.match(await run('INSTANCE_SET_PARAMS', { hvparams }), /another instance has the system UUID/);
});

test('a command says what the guest will see if its machine has to change', async (t) => {
  const { run } = await cluster(t);
  const modify = (hvparams) => run('INSTANCE_SET_PARAMS', { hvparams, dry_run: true });
  assert.match(
    await modify({ disk_type: 'sata' }),
    /its disks on SATA instead of the PCI bus.*ata- instead of virtio-/,
  );
  assert.match(await modify({ nic_type: 'e1000' }), /NICs of the model e1000/);
  assert.match(
    await modify({ machine_version: 'q35' }),
    /the chipset q35 instead of pc.*such as ens31, change/s,
  );
  assert.doesNotMatch(await modify({ machine_version: 'pc-i440fx-6.2', vga: 'qxl' }), /will see/);
  const inherit = (kvm) => run('CLUSTER_SET_PARAMS', { hvparams: { kvm } });
  assert.match(await inherit({ machine_version: 'q35' }), /keep the chipset pc .*: web$/m);
  assert.match(await inherit({ disk_type: 'scsi-hd' }), /will see its disks on SCSI .*: web$/m);
  assert.match(await run('CLUSTER_UPGRADE', { level: 6 }), /machines are not recorded.*: web$/m);
});
