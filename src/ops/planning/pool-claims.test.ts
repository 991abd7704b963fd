/** Tests that opcodes and reports count each storage pool. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { poolOnNode } from '../../config/storage/pools.ts';
import { reportCluster } from '../../placement/capacity/cluster-report.ts';
import { createJobEngine } from '../engine/engine.ts';
import { opcodes } from '../opcodes/registry.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { runOp } from '../testing/harness.ts';
import { aGroup, aNode, aPlanning, aReport, sceneState } from '../testing/placement-state.ts';
import type { PoolReport } from '../types.ts';
import { createPlacementQueue, direct_placement } from './placement-queue.ts';
import { createPlacementViewer } from './placement-view.ts';
import { claimPoolSpace } from './pool-claims.ts';
import { poolNeeds } from './pool-needs.ts';
import { capacityPool, forHtools } from './pool-view.ts';
import { storageKeys } from './requirements.ts';

const free = (free_disk_mib: number, more = {}): PoolReport => ({
  total_disk_mib: 100_000,
  free_disk_mib,
  ...more,
});
const broken = { total_disk_mib: 0, free_disk_mib: 0, disk_problem: 'not mounted' };

/** Four nodes, of which n1 has no named pool. `reported` has what each node reports, by its number. */
async function withPools(pools: Record<string, PoolReport>) {
  const world = createFakeWorld(4);
  const usual = world.ports().live;
  const uuids = [0, 1, 2, 3, 4].map(node_uuid);
  const reported = uuids.map(() => ({ ...pools }));
  const live = (uuid: string) => ({ ...usual(uuid), pools: reported[uuids.indexOf(uuid)] });
  const placement = createPlacementQueue({ state: world.state, live, engine: direct_placement });
  const ports = { ...world.ports({ live }), placement };
  const engine = createJobEngine(ports, opcodes);
  world.onApplied(() => engine.wake());
  engine.start(1);
  const run = async (op: string, more: object) =>
    JSON.stringify(await runOp(world, { OP_ID: `OP_${op}`, ...more }));
  await run('CLUSTER_SET_PARAMS', {
    vg_name: 'vg',
    enabled_disk_templates: ['mirror', 'file', 'plain', 'sharedfile'],
  });
  for (const [pool_name, kind] of Object.entries({
    fast: 'dir',
    other: 'dir',
    bulk: 'vg',
    nfs: 'shared-dir',
  })) {
    const location = kind === 'vg' ? 'hdd' : `/mnt/${pool_name}`;
    await ports.propose({
      type: 'pool-add',
      time: 1,
      pool: { uuid: `pool-${pool_name}`, name: pool_name, kind, location, nodes: uuids.slice(2) },
    });
  }
  const stopped = { mode: 'create', nics: [], no_install: true, start: false, wait_for_sync: false };
  const create = (instance_name: string, disk_template: string, disks: object[], more = {}) =>
    run('INSTANCE_CREATE', { ...stopped, instance_name, disk_template, disks, ...more });
  const instance = (name: string) => world.state.find('instances', `name ${name}`)[0];
  const disksOf = (name: string) => instance(name).disks.map((uuid) => world.state.get('disks', uuid));
  const nodesOf = (name: string) =>
    (disksOf(name)[0].mirror?.nodes ?? [instance(name).owner.node]).map((uuid) => uuids.indexOf(uuid)).sort();
  return { state: world.state, live, reported, run, create, instance, disksOf, nodesOf };
}

const fast = { size: 2_000, pool: 'fast' };

test('a mirror in a directory and a volume group goes where both fit, although the default pool is broken', async () => {
  const { state, reported, create, nodesOf, disksOf, instance } = await withPools({
    'default-dir': broken,
    fast: free(9_000),
    bulk: free(9_000),
  });
  const disks = [fast, { size: 4_000, pool: 'bulk' }];
  reported[2].bulk = free(3_000);
  await create('db', 'mirror', disks);
  assert.deepEqual(nodesOf('db'), [3, 4]);
  assert.deepEqual(
    disksOf('db').map((disk) => poolOnNode(state, disk, node_uuid(3)).name),
    ['fast', 'bulk'],
  );
  assert.deepEqual(storageKeys(state, instance('db')), ['storage/mirror/fast', 'storage/mirror/bulk']);
  reported[3].fast = broken;
  const refusal = await create('db2', 'mirror', disks);
  assert.match(refusal, /n1: does not have storage pool fast/);
  assert.match(refusal, /n2: needs 4000 MiB of disk in pool bulk, has 3000 MiB free/);
  assert.match(refusal, /n3: cannot use storage pool fast: not mounted/);
  assert.match(await create('db2', 'file', [{ ...fast, pool: 'fsat' }]), /there is no storage pool \W+fsat/);
});

test('pools on one file system share their space, also with reservations', async () => {
  const one = free(3_000, { space_id: 'sda' });
  const { create } = await withPools({ fast: one, other: one });
  const other = { ...fast, pool: 'other' };
  assert.match(
    await create('a', 'file', [fast, other]),
    /needs 4000 MiB of disk in pool fast and pool other/,
  );
  assert.match(
    await create('a', 'file', [fast, other], { pnode: 'n2' }),
    /needs 4000 MiB in storage pool fast and storage pool other together, has 3000 MiB free/,
  );
  await create('later', 'file', [other], { forthcoming: true, pnode: 'n2' });
  assert.match(
    await create('a', 'file', [fast], { pnode: 'n2' }),
    /has 3000 MiB free, of which 2000 MiB is reserved/,
  );
});

test('changes to an instance check the pool on each node', async () => {
  const { reported, run, create, nodesOf } = await withPools({
    'default-dir': free(0),
    fast: free(9_000),
    bulk: free(9_000, { sector_bytes: 512 }),
  });
  await create('db', 'mirror', [fast], { pnode: 'n2', snode: 'n3' });
  await create('one', 'file', [fast], { pnode: 'n2' });
  const db = { instance_name: 'db', wait_for_sync: false };
  const replace = { instance_name: 'db', mode: 'replace_new_secondary' };
  reported[3] = reported[4] = { fast: free(500), bulk: free(9_000, { sector_bytes: 4_096 }) };
  const short = /node n[34] needs 2000 MiB in storage pool fast, has 500 MiB free/;
  assert.match(await run('INSTANCE_GROW_DISK', { ...db, disk: 0, amount: 2_000 }), short);
  assert.equal(await run('INSTANCE_GROW_DISK', { instance_name: 'one', disk: 0, amount: 100 }), 'null');
  assert.match(await run('INSTANCE_SET_PARAMS', { ...db, disks: [['add', fast]] }), short);
  assert.match(
    await run('INSTANCE_SET_PARAMS', { ...db, disks: [['add', { ...fast, pool: 'bulk' }]] }),
    /sectors of 4096/,
  );
  assert.match(await run('INSTANCE_REPLACE_DISKS', { ...replace, remote_node: 'n4' }), short);
  assert.match(
    await run('INSTANCE_REPLACE_DISKS', { ...replace, remote_node: 'n1' }),
    /n1 does not have storage pool fast/,
  );
  assert.match(
    await run('INSTANCE_MOVE', { instance_name: 'one', target_node: 'n4' }),
    /in pool fast, has 500 MiB/,
  );
  reported[4] = {};
  await run('INSTANCE_REPLACE_DISKS', replace);
  assert.deepEqual(nodesOf('db'), [2, 4]);
});

test('a full shared pool takes no new guest, but its guests fail over to the nodes that have it', async () => {
  const { reported, run, create, nodesOf } = await withPools({});
  const disks = [{ size: 2_000, pool: 'nfs' }];
  await create('web', 'sharedfile', disks, { pnode: 'n2' });
  reported.fill({ nfs: free(0) });
  assert.match(
    await create('more', 'sharedfile', disks),
    /needs 2000 MiB in storage pool nfs, has 0 MiB free/,
  );
  assert.match(
    await run('INSTANCE_FAILOVER', { instance_name: 'web', target_node: 'n1' }),
    /does not have storage pool nfs/,
  );
  reported[3] = { nfs: broken };
  await run('INSTANCE_FAILOVER', { instance_name: 'web' });
  assert.deepEqual(nodesOf('web'), [4]);
});

test('a shared pool that fails on all nodes, as without its marker, prevents no failover', async () => {
  const { reported, run, create, nodesOf } = await withPools({});
  const disks = [{ size: 2_000, pool: 'nfs' }];
  await create('web', 'sharedfile', disks, { pnode: 'n2' });
  reported.fill({ nfs: broken });
  await run('INSTANCE_FAILOVER', { instance_name: 'web' });
  assert.match(nodesOf('web').join(), /^[34]$/);
  assert.match(await create('more', 'sharedfile', disks), /cannot use storage pool nfs/);
});

test('another volume group counts on the nodes that have measured it', async () => {
  const { reported, create, nodesOf } = await withPools({ 'vg.big': free(100) });
  reported[3] = { 'default-vg': free(0) };
  await create('a', 'plain', [{ size: 2_000, vg: 'big' }]);
  assert.deepEqual(nodesOf('a'), [3]);
});

test('capacity counts both replicas in a local pool, and a shared pool once', async () => {
  const { state, live } = await withPools({ fast: free(2_500), nfs: free(2_500) });
  const reports = new Map(state.list('nodes').map(({ uuid }) => [uuid, live(uuid)]));
  const count = (template: 'mirror' | 'sharedfile', name: string) => {
    const ask = {
      template,
      pool: capacityPool(state, reports, template, name),
      lost: [],
      losses: [],
      losses_only: false,
    };
    return reportCluster(createPlacementViewer(state).view(live, []), ask).groups[0].standard.count;
  };
  assert.deepEqual([count('mirror', 'fast'), count('sharedfile', 'nfs')], [3, 2]);
});

test('the claims of other jobs count, whether or not their plans are recorded yet', () => {
  const space = [{ node: 'u-a', pool: 'vg.big', size_mib: 400 }];
  const plans = [1, 2, 3].map((id) => aPlanning(id, 'OP_INSTANCE_GROW_DISK', { space }));
  const state = sceneState({
    nodes: [aNode('a')],
    jobs: plans.map(({ job }) => job),
    steps: [plans[0].step],
  });
  const live = () => aReport({ pools: { 'vg.big': free(1_000), 'vg.small': free(500) } });
  const ports = { live, placement: createPlacementQueue({ state, live, engine: direct_placement }) };
  const claim = (job: number, vg: string) =>
    claimPoolSpace({ state, ports, job, op: 0 }, ['u-a'], [{ dev_type: 'plain', size: 400, params: { vg } }]);
  assert.deepEqual(claim(2, 'big'), space);
  assert.throws(() => claim(3, 'big'), /has 1000 MiB free, of which 800 MiB is reserved/);
  claim(3, 'small');
});

test('the htools see no pools in a cluster without named ones', () => {
  const state = sceneState({ nodes: [aNode('a')] });
  const { cluster } = createPlacementViewer(state).view(() => aReport(), []);
  assert.ok(cluster.nodes[0].pools);
  assert.equal(forHtools(state, cluster).nodes[0].pools, undefined);
});

test('the pool of a new disk may depend on the group', async () => {
  const { state } = await withPools({});
  const groups = [aGroup({ uuid: 'a' }), aGroup({ uuid: 'b', diskparams: { mirror: { storage: 'lvm' } } })];
  const [need] = poolNeeds(state.get('cluster', 'cluster'), 'mirror', [{ size: 1 }], groups);
  assert.deepEqual(need.by_group, { a: 'default-dir', b: 'default-vg' });
});

const limited = (free_mib: number, id: string, file_system_free_mib: number): PoolReport =>
  free(free_mib, { space_id: '8:1', quota: { id, file_system_free_mib } });
const in_other = { size: 2_000, pool: 'other' };

test("one pool's quota and the claims on it do not limit another pool of the file system", async () => {
  const { reported, create } = await withPools({
    fast: limited(0, 'a', 9_000),
    other: limited(3_000, 'b', 9_000),
  });
  assert.doesNotMatch(await create('a', 'file', [in_other]), /MiB/);
  assert.match(await create('b', 'file', [fast]), /in pool fast, has 0 MiB/);
  reported[2]['fast'] = limited(3_000, 'a', 9_000);
  await create('later', 'file', [in_other], { forthcoming: true, pnode: 'n2' });
  assert.doesNotMatch(await create('c', 'file', [fast], { pnode: 'n2' }), /MiB/);
});

test('a pool with a quota still takes from the space of its file system', async () => {
  const { create } = await withPools({
    fast: limited(2_500, 'a', 3_000),
    other: free(3_000, { space_id: '8:1' }),
  });
  assert.match(await create('both', 'file', [fast, in_other]), /4000 MiB .*in pool fast and pool other/);
  await create('later', 'file', [in_other], { forthcoming: true, pnode: 'n2' });
  assert.match(
    await create('a', 'file', [fast], { pnode: 'n2' }),
    /in the file system of storage pool fast, has 3000 MiB free, of which 2000 MiB is reserved/,
  );
});
