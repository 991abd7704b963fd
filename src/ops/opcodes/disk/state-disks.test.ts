/**
 * State disks follow the parameters `uefi`, `secure_boot` and `tpm`, and users cannot lose them by accident.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fillHvParams } from '../../../config/params.ts';
import { policySubjectOf } from '../../planning/policy-check.ts';
import { createFakeWorld, type FakeWorld, leftovers } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

type Fields = Record<string, unknown>;

async function led(): Promise<FakeWorld> {
  const world = createFakeWorld();
  lead(world, 1);
  await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['kvm', 'fake'] });
  return world;
}

const create = (world: FakeWorld, given: Fields = {}) =>
  runOp(world, {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'vm',
    mode: 'create',
    hypervisor: 'kvm',
    pnode: 'n1',
    disk_template: 'sharedfile',
    disks: [{ size: 64 }],
    nics: [],
    no_install: true,
    start: false,
    ...given,
  });
const modify = (world: FakeWorld, given: Fields) =>
  runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'vm', ...given });
const instanceOf = (world: FakeWorld, name = 'vm') =>
  world.state.list('instances').find((each) => each.name === name)!;
const disksOf = (world: FakeWorld, name = 'vm') =>
  instanceOf(world, name).disks.map((uuid) => world.state.get('disks', uuid)!);
const layout = (world: FakeWorld, name = 'vm') => disksOf(world, name).map(({ role, size }) => role ?? size);

test('state disks come with their parameters, stay last, and outlive the parameters', async () => {
  const world = await led();
  await create(world, { hvparams: { tpm: true } });
  assert.deepEqual(layout(world), [64, 'tpm']);
  const tpm = disksOf(world)[1]!.uuid;
  await modify(world, { hvparams: { uefi: true }, disks: [['add', -1, { size: 128 }]] });
  assert.deepEqual(layout(world), [64, 128, 'uefi', 'tpm']);
  await modify(world, { hvparams: { secure_boot: true, tpm: false }, disks: [['remove', -1, {}]] });
  assert.deepEqual(layout(world), [64, 'uefi', 'secure_boot', 'tpm']);
  await modify(world, { hvparams: { tpm: true } });
  assert.equal(disksOf(world)[3]!.uuid, tpm);
  await modify(world, { disk_template: 'file' });
  assert.deepEqual(layout(world), [64, 'uefi', 'secure_boot', 'tpm']);
  await modify(world, { hvparams: { tpm: false }, disks: [['remove', 'tpm-state', {}]] });
  assert.deepEqual(layout(world), [64, 'uefi', 'secure_boot']);
  assert.deepEqual(leftovers(world), []);
});

test('a state disk cannot be grown, detached, changed, or removed while it is in use or open', async () => {
  const world = await led();
  await create(world, { hvparams: { tpm: true } });
  const refusals: readonly (readonly [unknown, RegExp])[] = [
    [['remove', 'tpm-state', {}], /is in use/],
    [['detach', 'tpm-state', {}], /can only be removed/],
    [['modify', 'tpm-state', { mode: 'ro' }], /can only be removed/],
    [['remove', 1, {}], /has no disk 1/],
    [['remove', 0, {}], /cannot remove the last disk/],
  ];
  for (const [change, expected] of refusals)
    assert.match(String(await modify(world, { disks: [change] })), expected);
  const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'vm', disk: 1, amount: 4 };
  assert.match(String(await runOp(world, grow)), /has no disk 1: expected an index from 0 to 0/);
  await runOp(world, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'vm' });
  const remove = { hvparams: { tpm: false }, disks: [['remove', 'tpm-state', {}]] };
  assert.match(String(await modify(world, remove)), /shutdown/);
  assert.deepEqual(layout(world), [64, 'tpm']);
});

test('a running instance gets a state disk unless its disks are replicated', async () => {
  const world = await led();
  await create(world, { start: true });
  await modify(world, { hvparams: { uefi: true } });
  assert.deepEqual(layout(world), [64, 'uefi']);
  await create(world, {
    instance_name: 'pair',
    disk_template: 'mirror',
    snode: 'n2',
    start: true,
    wait_for_sync: false,
  });
  assert.match(
    String(await modify(world, { instance_name: 'pair', hvparams: { uefi: true } })),
    /cannot be replicated/,
  );
});

test('a state disk is stored like the first disk, without its I/O limits', async () => {
  const world = await led();
  const cluster = {
    drbd_enabled: true,
    volume_group_name: 'vg0',
    enabled_disk_templates: ['drbd', 'sharedfile'],
  };
  world.apply({ type: 'cluster-set', time: 1, changes: cluster });
  const disks = [{ size: 64, vg: 'fast', 'total-iops': 10 }];
  await create(world, {
    disk_template: 'drbd',
    snode: 'n2',
    disks,
    ignore_ipolicy: true,
    wait_for_sync: false,
  });
  await modify(world, { hvparams: { uefi: true, tpm: true }, ignore_ipolicy: true, wait_for_sync: false });
  assert.deepEqual(
    disksOf(world).map(({ params }) => [params?.['vg'], params?.['total-iops']]),
    [
      ['fast', 10],
      ['fast', undefined],
      ['fast', undefined],
    ],
  );
});

test('a value of the cluster is a default for new instances only', async () => {
  const world = await led();
  await create(world, { instance_name: 'old' });
  await runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', hvparams: { kvm: { secure_boot: true } } });
  assert.equal(
    fillHvParams(world.state.get('cluster', 'cluster')!, instanceOf(world, 'old'))['secure_boot'],
    undefined,
  );
  await create(world);
  assert.deepEqual([instanceOf(world).hvparams['secure_boot'], layout(world)], [true, [64, 'secure_boot']]);
  await create(world, { instance_name: 'bios', hvparams: { uefi: false } });
  assert.deepEqual(layout(world, 'bios'), [64]);
  await create(world, { instance_name: 'bare', disk_template: 'diskless', disks: [] });
  assert.deepEqual(layout(world, 'bare'), []);
});

test('the instance policy does not count state disks, but the limit of disks does', async () => {
  const world = await led();
  const disks = Array.from({ length: 16 }, () => ({ size: 64 }));
  assert.match(String(await create(world, { hvparams: { tpm: true }, disks })), /too many disks/);
  await create(world, { hvparams: { tpm: true } });
  assert.deepEqual(
    policySubjectOf(world.state, world.state.get('cluster', 'cluster')!, instanceOf(world)).disks_mib,
    [64],
  );
});

test('unsupported combinations are refused when they are configured', async () => {
  const world = await led();
  const refusals: readonly (readonly [Fields, RegExp])[] = [
    [{ uefi: true, acpi: false }, /requires acpi/],
    [{ uefi: true, machine_version: 'microvm' }, /machine type pc or q35/],
    [{ uefi: true, kvm_extra: '-bios /x' }, /-bios in kvm_extra/],
    [{ secure_boot: true, machine_version: 'pc-i440fx-7.2' }, /requires machine_version=q35/],
    [{ secure_boot: true, uefi: false }, /uefi=false/],
    [{ secure_boot: true, kernel_path: '/boot/vmlinuz' }, /kernel_path/],
    [{ tpm: true, use_chroot: true }, /use_chroot/],
  ];
  await create(world);
  for (const [hvparams, expected] of refusals)
    assert.match(String(await modify(world, { hvparams })), expected);
  const diskless = { instance_name: 'bare', disk_template: 'diskless', disks: [], hvparams: { tpm: true } };
  assert.match(String(await create(world, diskless)), /needs a disk for its state/);
  assert.deepEqual(layout(world), [64]);
});

test('state disks need feature level 3, also when they are not in use', async () => {
  const world = await led();
  await create(world, { hvparams: { tpm: true, sandbox: false } });
  await modify(world, {
    hvparams: { tpm: 'default', sandbox: 'default', virtio_net_vlan_filter: 'default' },
  });
  const lower = () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  assert.throws(lower, /does not support state disks/);
  await modify(world, { disks: [['remove', 'tpm-state', {}]] });
  lower();
  assert.match(String(await modify(world, { hvparams: { tpm: true } })), /needs feature level 3/);
  assert.deepEqual(leftovers(world), []);
});

test('a drain moves the state disks in a job of their own, because only they need a stop', async () => {
  const world = await led();
  await create(world, { hvparams: { tpm: true }, disks: [{ size: 64 }, { size: 64 }] });
  const pool = { uuid: 'pool-nfs', name: 'nfs', kind: 'shared-dir', location: '/nfs', nodes: null } as const;
  world.apply({ type: 'pool-add', time: 1, pool });
  assert.equal(
    await runOp(world, { OP_ID: 'OP_POOL_DRAIN', pool_name: 'default-shared-dir', target_pool: 'nfs' }),
    null,
  );
  const moves = world.state
    .list('jobs')
    .map(({ ops }) => ops[0]!.input)
    .filter(({ OP_ID }) => OP_ID === 'OP_INSTANCE_MOVE_DISK');
  assert.deepEqual(moves.map(({ disks }) => (disks as string[]).length).sort(), [1, 2]);
});

test('certificates are added only to a stopped instance with Secure Boot, and with no other change', async () => {
  const world = await led();
  const enroll = (more: Fields = {}) => modify(world, { skein_enroll_certificates: true, ...more });
  await create(world, { hvparams: { uefi: true } });
  assert.match(String(await enroll()), /vm has no Secure Boot variables/);
  await modify(world, { hvparams: { secure_boot: true } });
  assert.match(String(await enroll({ offline: true })), /cannot be combined with other changes/);
  assert.deepEqual(await enroll(), [['certificate', 'Windows UEFI CA 2023']]);
  await runOp(world, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'vm' });
  assert.match(String(await enroll()), /is running; stop it first/);
  assert.deepEqual(leftovers(world), []);
});
