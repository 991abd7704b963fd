import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import type { ReplicaMetadata } from '../../../drivers/storage/takeover/types.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { take_over, withGanetiVolumes } from '../../testing/takeover-scenarios.ts';
import { NodeCallError } from '../../types.ts';
import { clusterImport } from '../cluster/cluster-import.ts';
import { judgeVolumes } from '../disk/taken-volumes.ts';

async function run(world: FakeWorld, op: OpInput, hooks: Hooks = {}): Promise<string> {
  const engine = lead(world, world.state.count('jobs') + 1, hooks);
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  engine.stop();
  const { status, ops } = world.job(id!);
  return `${status} ${JSON.stringify(ops[0]!.result)}`;
}

function ganetiWorld(): FakeWorld {
  const world = createFakeWorld();
  withGanetiVolumes(world);
  return world;
}

const verbsOf = (world: FakeWorld): readonly string[] => [...new Set(world.calls.map(({ verb }) => verb))];

test('nothing is touched while Ganeti still has the guest', async () => {
  for (const [ganeti, expected] of [
    [{ admin_state: 'up' }, /it is up in Ganeti/],
    [{ admin_state: 'down' }, /it is down in Ganeti.*modify --offline --ignore-ipolicy web/],
    [{ disks_active: true }, /keeps its disks active/],
    [{ version: 'newer' }, /it has changed in Ganeti/],
  ] as const) {
    const world = ganetiWorld();
    world.nodes.get(node_uuid(3))!.ganeti = ganeti;
    assert.match(await run(world, take_over), expected);
    assert.deepEqual([verbsOf(world), world.state.count('disks')], [['takeover.record'], 0]);
  }
  assert.match(await run(ganetiWorld(), { ...take_over, master_name: 'former' }), /master is now master/);
});

test('nothing is touched if any node has a disk open', async () => {
  for (const failing of [0, 1, 2]) {
    const world = ganetiWorld();
    let checks = 0;
    const call: Hooks['call'] = ({ verb }) => {
      if (verb === 'takeover.check' && checks++ === failing)
        throw new NodeCallError('failed', 'it is in use');
    };
    assert.match(await run(world, { ...take_over, other_nodes: [node_uuid(3)] }, { call }), /^error.*in use/);
    assert.deepEqual(
      [verbsOf(world), world.state.count('disks')],
      [['takeover.record', 'takeover.check'], 0],
    );
  }
});

test('an instance that Ganeti brings online during the checks is not taken over', async () => {
  const world = ganetiWorld();
  const call: Hooks['call'] = ({ verb }) => {
    if (verb === 'takeover.measure') world.nodes.get(node_uuid(3))!.ganeti = { admin_state: 'down' };
  };
  assert.match(await run(world, take_over, { call }), /it is down in Ganeti/);
  assert.equal(world.state.count('disks'), 0);
});

test('the check of a running guest only asks whether it would start', async () => {
  const world = ganetiWorld();
  world.nodes.get(node_uuid(3))!.ganeti = { admin_state: 'up' };
  assert.match(await run(world, { ...take_over, only_check: true }), /^success/);
  assert.deepEqual([verbsOf(world), world.state.count('disks')], [['node.check', 'takeover.dry-start'], 0]);
});

test('the import of the configuration cannot skip the checks', () => {
  const op = { OP_ID: 'OP_CLUSTER_IMPORT', objects: [take_over['object']] };
  assert.throws(() => clusterImport.parse(op), /cannot take volumes over in place/);
});

test("a new DRBD disk does not get one of Ganeti's ports", async () => {
  const world = ganetiWorld();
  assert.match(await run(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', drbd_first_port: 14_999 }), /^success/);
  const create = (instance_name: string): OpInput => ({
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name,
    mode: 'create',
    disk_template: 'drbd',
    os_type: 'noop',
    disks: [{ size: 128 }],
    nics: [],
    pnode: 'n2',
    snode: 'n3',
    wait_for_sync: false,
  });
  assert.match(await run(world, create('first')), /^success/);
  assert.equal(world.state.list('disks')[0]!.logical_id[2], 14_999);
  assert.match(await run(world, create('second')), /all DRBD ports from 14999 to 14999 are in use/);
});

test('a release is refused before the guest is stopped', async () => {
  const world = createFakeWorld();
  world.addInstance('image', { template: 'file' });
  world.addInstance('web', { template: 'drbd' });
  const release = { OP_ID: 'OP_INSTANCE_RELEASE', instance_name: 'web' };
  assert.match(await run(world, { ...release, instance_name: 'image' }), /its disk template is file/);
  assert.match(await run(world, { ...release, if_node: node_uuid(2) }), /it has moved to node n1/);
  assert.deepEqual(world.calls, []);
});

test('a release waits for the replicas to be in sync', async () => {
  const world = ganetiWorld();
  assert.match(await run(world, take_over), /^success/);
  assert.match(
    await run(world, { OP_ID: 'OP_INSTANCE_RELEASE', instance_name: 'web' }),
    /replicas are not in sync/,
  );
});

test('a disk gets the size that its guest has seen', () => {
  assert.deepEqual(judgeVolumes(65, [{ size_mib: 68 }]), { size: 68, is_behind: false });
  assert.match(JSON.stringify(judgeVolumes(65, [{ size_mib: 64 }])), /has only 64 MiB/);
});

test('only a primary replica that has all writes is accepted', () => {
  const judge = (...changes: readonly Partial<ReplicaMetadata>[]): string => {
    const sound = { device_mib: 65, current: 'b', bitmap: '0', history: ['a', '0'], up_to_date: true };
    const verdict = judgeVolumes(
      65,
      changes.map((change) => ({ size_mib: 68, replica: { ...sound, ...change } })),
    );
    return 'problem' in verdict ? 'refused' : `${verdict.size} ${verdict.is_behind ? 'behind' : 'same'}`;
  };
  const went_on = { current: 'c', bitmap: 'b' };
  assert.equal(judge({}, {}), '65 same');
  assert.equal(judge({ device_mib: 68 }, { device_mib: 68 }), '68 same');
  assert.equal(judge(went_on, {}), '65 behind');
  assert.equal(judge({}, { up_to_date: false }), '65 behind');
  assert.equal(judge({}, went_on), 'refused');
  assert.equal(judge(went_on, { current: 'd', bitmap: 'b' }), 'refused');
  assert.equal(judge({ up_to_date: false }, {}), 'refused');
  assert.equal(judge({}, { current: '0', up_to_date: true }), 'refused');
});
