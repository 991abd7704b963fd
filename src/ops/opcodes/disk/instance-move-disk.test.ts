import assert from 'node:assert/strict';
import { test } from 'node:test';
import { poolOnNode } from '../../../config/storage/pools.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp, settle } from '../../testing/harness.ts';

function setUp(template: string, up: boolean) {
  const world = createFakeWorld();
  const changes = {
    enabled_disk_templates: ['file', 'sharedfile', 'mirror', 'plain'],
    volume_group_name: 'xenvg',
  };
  world.apply({ type: 'cluster-set', time: 1, changes });
  const uuid = world.addInstance('web', { template, up });
  for (const [name, kind, location, nodes] of [
    ['fast', 'dir', '/fast', null],
    ['bulk', 'vg', 'hdd', null],
    ['nfs', 'shared-dir', '/nfs', null],
    ['single', 'dir', '/single', [node_uuid(1)]],
  ] as const)
    world.apply({ type: 'pool-add', time: 1, pool: { uuid: `pool-${name}`, name, kind, location, nodes } });
  lead(world, 1);
  const run = async (name: string, more: object) =>
    String(await runOp(world, { OP_ID: `OP_${name}`, instance_name: 'web', ...more }));
  const disks = () =>
    world.state.get('instances', uuid)!.disks.map((disk) => world.state.get('disks', disk)!);
  return {
    world,
    uuid,
    run,
    disks,
    move: (pool: string, more: object = {}) => run('INSTANCE_MOVE_DISK', { disks: [0], pool, ...more }),
    pools: () => disks().map((disk) => poolOnNode(world.state, disk, node_uuid(1))?.name),
  };
}

test('only the chosen disk moves, with its name and limits, and only once', async () => {
  const { world, run, move, disks, pools } = setUp('file', false);
  await run('INSTANCE_SET_PARAMS', { disks: [['add', -1, { size: 128, name: 'data', 'total-iops': 50 }]] });
  const before = disks();
  assert.equal(await move('fast', { disks: ['data'], dry_run: true }), 'null');
  assert.deepEqual([disks(), world.calls.at(-1)?.verb], [before, 'node.check']);
  assert.equal(await move('fast', { disks: ['data', 1] }), 'null');
  const after = disks();
  assert.deepEqual(pools(), ['default-dir', 'fast']);
  assert.deepEqual(
    [after[0], after[1]!.name, after[1]!.params],
    [before[0], 'data', { 'total-iops': 50, pool: 'fast' }],
  );
  assert.equal(await move('fast', { disks: [after[1]!.uuid] }), 'null');
  assert.deepEqual(disks(), after);
  await move('default-dir', { disks: [1] });
  assert.deepEqual(disks()[1]!.params, before[1]!.params);
});

test('a move that cannot succeed is refused before anything is created', async () => {
  const { world, uuid, move, disks } = setUp('mirror', true);
  assert.match(await move('fast', { disks: [1] }), /has no disk 1/);
  assert.match(await move('nowhere'), /no storage pool/);
  assert.match(await move('nfs'), /cannot hold disks of template mirror/);
  assert.match(await move('single'), /n2 does not have storage pool single/);
  const if_epoch = disks()[0]!.mirror!.epoch;
  world.apply({ type: 'mirror-compared', time: 1, disk: 'disk-web', if_epoch, outcome: { differs_at: 0 } });
  assert.match(await move('fast'), /replicas of disk\/0 differ/);
  const alone = [{ uuid: 'disk-web', if_epoch }];
  world.apply({ type: 'mirror-alone', time: 1, uuid, if_epoch: 1, disks: alone });
  assert.match(await move('fast'), /only while both replicas are in sync/);
  assert.deepEqual(world.calls, []);
});

test('snapshots of the disk are named', async () => {
  const { run, move } = setUp('file', false);
  await run('SNAPSHOT_CREATE', { snapshot_name: 'monday' });
  assert.match(await move('fast'), /skein snapshot remove web monday/);
});

test('a mirror moves between a directory and a volume group', async () => {
  const { move, pools } = setUp('mirror', true);
  for (const pool of ['bulk', 'default-vg', 'fast', 'default-dir'])
    assert.deepEqual([await move(pool), ...pools()], ['null', pool]);
});

test('DRBD needs a stop, and keeps its old volumes until the new ones are in sync', async () => {
  const { world, uuid, run, move, disks } = setUp('drbd', true);
  assert.match(await move('bulk'), /must be stopped before its disks are moved/);
  await run('INSTANCE_SHUTDOWN', {});
  const moved = move('bulk');
  const volumes = () => [1, 2].map((n) => world.nodes.get(node_uuid(n))!.disks.size);
  await settle(world, () => disks()[0]!.uuid !== 'disk-web');
  assert.deepEqual(volumes(), [2, 2]);
  const if_epoch = world.state.get('instances', uuid)!.owner.epoch;
  world.apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch, disk: disks()[0]!.uuid, if_disk_epoch: 1 });
  assert.deepEqual([await moved, volumes()], ['null', [1, 1]]);
  assert.partialDeepStrictEqual(disks()[0]!.params, { vg: 'hdd', metavg: 'hdd' });
});

test('the copy of a mirror is refused if a replica was written or has failed meanwhile', () => {
  const { world, uuid, disks } = setUp('mirror', false);
  const { size, mirror } = disks()[0]!;
  const to = { uuid: 'copy', size, logical_id: ['loop', '/fast/web/copy'] };
  const replace = (if_disk_epoch: number, live: boolean) => () =>
    world.apply({
      type: 'instance-disks-move',
      time: 1,
      uuid,
      if_epoch: 1,
      live,
      moves: [{ from: 'disk-web', to, if_disk_epoch }],
    });
  assert.throws(replace(mirror!.epoch + 1, false), /has failed or changed/);
  world.apply({ type: 'mirror-failed', time: 1, uuid, if_epoch: 1, disk: 'disk-web' });
  assert.throws(replace(mirror!.epoch, true), /has failed or changed/);
});

test('a conversion keeps a pool that can hold the new template, unless it is given another', async () => {
  const { run, move, pools } = setUp('file', false);
  await move('fast');
  for (const [disk_template, ext_params, pool] of [
    ['mirror', {}, 'fast'],
    ['plain', { pool: 'bulk' }, 'bulk'],
    ['mirror', {}, 'bulk'],
    ['sharedfile', {}, 'default-shared-dir'],
  ] as const) {
    const result = await run('INSTANCE_SET_PARAMS', { disk_template, ext_params });
    assert.deepEqual([result, ...pools()], [`disk_template,${disk_template}`, pool]);
  }
});
