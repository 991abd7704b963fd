import assert from 'node:assert/strict';
import { test } from 'node:test';
import { limitsOfDisk } from '../../../node/local/guests/guest-spec.ts';
import { mirroredDisks, resyncRate } from '../../../node/local/mirror/disks.ts';
import { knownPoolsOn } from '../../planning/node-pools.ts';
import { poolNeedsOn } from '../../planning/pool-needs.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

function setUp(template: string, up: boolean) {
  const world = createFakeWorld();
  world.addInstance('web', { template, up });
  lead(world, 1);
  const run = async (op: Parameters<typeof runOp>[1]) => String(await runOp(world, op));
  const modify = (more: object) => run({ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', ...more });
  const set = (fields: object) => modify({ disks: [['modify', 0, fields]] });
  const params = (name = 'web') =>
    world.state
      .list('instances')
      .find((each) => each.name === name)
      ?.disks.map((uuid) => world.state.get('disks', uuid)?.params);
  return { world, run, modify, set, params };
}

test('a disk overrides its group, which overrides the cluster', async () => {
  const { world, run, set, params } = setUp('file', true);
  const limits = () => limitsOfDisk(world.state, 'disk-web', node_uuid(1));
  await run({
    OP_ID: 'OP_CLUSTER_SET_PARAMS',
    diskparams: { file: { 'read-iops': '1', 'write-iops': 1, 'total-bandwidth': 1 } },
  });
  await run({
    OP_ID: 'OP_GROUP_SET_PARAMS',
    group_name: 'default',
    diskparams: { file: { 'write-iops': 2, 'total-bandwidth': 2 } },
  });
  assert.equal(
    await set({ 'total-bandwidth': '3', 'read-iops': 0 }),
    'disk.total-bandwidth/0,3,disk.read-iops/0,0',
  );
  assert.deepEqual(limits(), { 'write-iops': 2, 'total-bandwidth': 3 });
  await set({ 'total-bandwidth': 'default', 'read-iops': 'default' });
  assert.deepEqual(limits(), { 'read-iops': 1, 'write-iops': 2, 'total-bandwidth': 2 });
  assert.deepEqual(params(), [undefined]);
  assert.throws(
    () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } }),
    /does not support I\/O limits/,
  );
});

test('wrong names and values are refused, and so is everything below feature level 3', async () => {
  const { world, run, modify, set, params } = setUp('mirror', false);
  const cluster = (file: object) => run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', diskparams: { file } });
  assert.match(
    await set({ iops: 1 }),
    /unknown field "iops" for disk template mirror: expected .*total-iops/,
  );
  assert.match(await set({ 'read-iops': 1.5 }), /read-iops is 1.5: expected a whole number/);
  assert.match(await set({ 'resync-rate': 2 ** 40 }), /resync-rate is \d+: expected 0 \(unlimited\) to/);
  assert.match(await cluster({ 'total-iops': 'many' }), /total-iops is "many": expected a number/);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  const too_low = /need feature level 3, but the cluster is at level 2/;
  assert.match(await set({ 'read-iops': 1 }), too_low);
  assert.match(await modify({ disks: [['add', { size: 128, 'read-iops': 1 }]] }), too_low);
  assert.match(await cluster({ 'total-iops': 1 }), too_low);
  assert.deepEqual([params(), world.calls], [[undefined], []]);
});

test('parameters survive detach and attach, a backup, and a conversion as far as the new template has them', async () => {
  const { world, run, modify, set, params } = setUp('mirror', false);
  const own = { 'resync-rate': 5, 'total-iops': 9 };
  await set({ ...own, name: 'data' });
  const [mirrored] = mirroredDisks(world.state, world.state.get('instances', 'inst-web')!);
  assert.equal(resyncRate(world.state, mirrored!, node_uuid(1)), 5 * 1024);
  await modify({
    disks: [
      ['add', { size: 128, 'read-iops': '4' }],
      ['detach', 'data', {}],
    ],
  });
  await modify({ disks: [['attach', { name: 'data' }]] });
  assert.deepEqual(params(), [{ 'read-iops': 4 }, own]);
  await modify({ disk_template: 'file', ext_params: { 'read-iops': 'default' } });
  assert.deepEqual(params(), [undefined, { 'total-iops': 9 }]);
  await run({ OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n2' });
  const restore = {
    mode: 'import',
    instance_name: 'copy',
    src_node: 'n2',
    src_path: 'web',
    disk_template: 'sharedfile',
    start: false,
  };
  const said = await run({ OP_ID: 'OP_INSTANCE_CREATE', disks: [], nics: [], ...restore });
  assert.deepEqual(params('copy'), [undefined, { 'total-iops': 9 }], said);
});

test('mirrored disks are on files or on logical volumes, and placement counts that pool', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror', up: false });
  const { live } = world.ports();
  const volume_group = { total_disk_mib: 2_000, free_disk_mib: 2_000 };
  const report = { ...live(node_uuid(1))!, free_disk_mib: 9_000, volume_group };
  const freeFor = (uuid: string, storage?: string) => {
    const stored = world.state.list('disks').filter(({ instance }) => instance === uuid);
    const disk = stored[0] ?? { size: 1, params: storage ? { storage } : {} };
    const [{ pool }] = poolNeedsOn(world.state, 'mirror', [disk], node_uuid(1));
    return knownPoolsOn(world.state, node_uuid(1), report).get(pool)?.report?.free_disk_mib;
  };
  lead(world, 1);
  const run = async (op: Parameters<typeof runOp>[1]) => String(await runOp(world, op));
  const cluster = (more: object) => run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', ...more });
  const create = (instance_name: string, ...disks: object[]) =>
    run({
      OP_ID: 'OP_INSTANCE_CREATE',
      mode: 'create',
      instance_name,
      disk_template: 'mirror',
      disks,
      nics: [],
      no_install: true,
      start: false,
      wait_for_sync: false,
    });
  const change = (instance_name: string, ...disks: unknown[]) =>
    run({ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name, disks, wait_for_sync: false });
  const places = (name: string) =>
    world.state
      .list('instances')
      .find((each) => each.name === name)
      ?.disks.map((uuid) => world.state.get('disks', uuid)?.logical_id[0]);

  assert.match(await cluster({ diskparams: { mirror: { storage: 'zfs' } } }), /expected file or lvm/);
  assert.match(await create('a', { size: 128, storage: 'lvm' }), /needs the disk template plain/);
  await cluster({
    vg_name: 'xenvg',
    enabled_disk_templates: ['mirror', 'plain'],
    diskparams: { mirror: { storage: 'lvm' } },
  });
  assert.deepEqual([freeFor('new'), freeFor('new', 'file'), freeFor('inst-web')], [2_000, 9_000, 9_000]);
  await create('a', { size: 128 });
  await create('b', { size: 4_000, storage: 'file' });
  await change('web', ['add', { size: 128 }]);
  assert.deepEqual(['a', 'b', 'web'].map(places), [['xenvg'], ['loop'], ['loop', 'loop']]);
  assert.match(await change('a', ['add', { size: 128, storage: 'file' }]), /must have the same value/);
  assert.match(await change('a', ['modify', 0, { storage: 'default' }]), /storage cannot be changed/);
  assert.match(
    await cluster({ enabled_disk_templates: ['mirror'] }),
    /instance a has disks with storage=lvm/,
  );
  assert.match(await cluster({ vg_name: 'other' }), /have disks in xenvg: a/);
});
