import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../config/model.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../ops/testing/fake-world.ts';
import { lead, runOp } from '../ops/testing/harness.ts';
import { parseDocument } from './document.ts';
import { type ImportPlan, planImport } from './import-plan.ts';
import type { InPlace } from './planning.ts';
import { ganetiDocument, group_uuid, instanceName, presentIn, uuidOf } from './testing/document.ts';
import type { InstanceAddition } from './trial.ts';
import { wayBackProblems } from './way-back.ts';

const [n1, n2] = [1, 2].map(node_uuid) as [string, string];
const [their_n1, their_n2] = [0, 1].map((at) => uuidOf('b0b0', at));
const lv = (vg: string, name: string) => ({ dev_type: 'plain', logical_id: [vg, name] });
const drbd = {
  dev_type: 'drbd',
  logical_id: [their_n2, their_n1, 11_007, 5, 3, 'hunter2'],
  children: [lv('ssd', 'a.disk0_data'), lv('xenvg', 'a.disk0_meta')],
};

/** One offline instance on the first of two nodes, with this disk. */
function documentWith(disk: object) {
  const document = ganetiDocument(2, 1);
  for (const at of [0, 1]) document.nodes[uuidOf('b0b0', at)].name = `n${at + 1}`;
  Object.assign(document.cluster, {
    master_node: their_n2,
    volume_group_name: 'xenvg',
    highest_used_port: 11_020,
  });
  Object.assign(document.instances[uuidOf('f0f0', 0)], { admin_state: 'offline', disks_active: false });
  Object.assign(document.disks[uuidOf('d0d0', 0)], { children: [] }, disk);
  return document;
}

const plan = (document: object, world = createFakeWorld(2), in_place: InPlace = {}): ImportPlan =>
  planImport(parseDocument(JSON.stringify(document)), presentIn(world.state), undefined, in_place);
const takeovers = ({ steps }: ImportPlan): readonly OpInput[] =>
  steps.flatMap(({ ops }) => ops).filter(({ OP_ID }) => OP_ID === 'OP_INSTANCE_TAKE_OVER');
const additionIn = (planned: ImportPlan): InstanceAddition =>
  takeovers(planned)[0]!['object'] as InstanceAddition;

/** Runs the jobs that need no Ganeti. */
async function configured(document: object): Promise<FakeWorld> {
  const world = createFakeWorld(2);
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['fake'] } });
  const engine = lead(world, 1);
  for (const op of plan(document, world, { only: [] }).steps.flatMap(({ ops }) => ops))
    await runOp(world, op);
  engine.stop();
  return world;
}

for (const [disk, params, other_nodes] of [
  [lv('ssd', 'a.disk0'), { vg: 'ssd' }, []],
  [
    { dev_type: 'rbd', logical_id: ['rbd', 'a.rbd.disk0'] },
    { pool: 'fast', namespace: '', access: 'kernelspace' },
    [n1, n2],
  ],
  [
    { dev_type: 'ext', logical_id: ['zfs', 'a.ext.disk0'], params: { provider: 'zfs', compress: 'lz4' } },
    { provider: 'zfs', compress: 'lz4' },
    [n1, n2],
  ],
  [{ dev_type: 'blockdev', logical_id: ['manual', '/dev/disk/by-id/a'] }, undefined, [n1, n2]],
  [{ dev_type: 'gluster', logical_id: ['loop', 'ganeti/a.0'] }, { volume: 'images' }, [n1, n2]],
] as const)
  test(`a disk of template ${disk.dev_type} keeps its place`, () => {
    const document = documentWith(disk);
    document.cluster.diskparams = { rbd: { pool: 'slow' }, gluster: { volume: 'images', host: 'store' } };
    document.nodegroups[group_uuid].diskparams = { rbd: { pool: 'fast' } };
    const planned = plan(document);
    const { instance, disks } = additionIn(planned);
    assert.deepEqual([instance.disk_template, instance.admin_state], [disk.dev_type, 'down']);
    assert.deepEqual([disks[0]!.logical_id, disks[0]!.params], [disk.logical_id, params]);
    assert.deepEqual([takeovers(planned)[0]!['other_nodes'], planned.guests], [other_nodes, []]);
  });

test('a DRBD disk keeps its port, minors and volumes, and no job shows its secret', () => {
  const document = documentWith({ ...drbd, params: { 'disabled-barriers': 'bf', 'default-metavg': 'x' } });
  document.nodegroups[group_uuid].diskparams = { drbd: { protocol: 'B', 'resync-rate': 5 } };
  const planned = plan(document);
  const [disk] = additionIn(planned).disks;
  assert.deepEqual(
    [disk!.logical_id, disk!.mirror?.nodes],
    [
      [n2, n1, 11_007, 5, 3, ''],
      [n1, n2],
    ],
  );
  assert.deepEqual(disk!.params, {
    vg: 'ssd',
    metavg: 'xenvg',
    volume: 'a.disk0',
    protocol: 'B',
    'disk-barriers': 'bf',
  });
  assert.doesNotMatch(JSON.stringify(planned), /hunter2/);
});

test("the cluster gets Ganeti's storage settings once, and leaves its ports alone", async () => {
  const document = documentWith(drbd);
  document.cluster.diskparams = { drbd: { 'resync-rate': 9, metavg: 'xenvg' }, file: {} };
  const world = await configured(document);
  const { cluster, groups } = presentIn(world.state);
  assert.deepEqual(
    [cluster.volume_group_name, cluster.drbd_enabled, cluster.drbd_first_port, cluster.diskparams],
    ['xenvg', true, 11_521, { drbd: { 'resync-rate': 9 } }],
  );
  assert.deepEqual(groups.find(({ uuid }) => uuid === group_uuid)?.ipolicy?.['disk-templates'], ['drbd']);
  assert.deepEqual(plan(document, world, { only: [] }).steps, []);
});

test('an instance that is not offline in Ganeti stays out of the configuration, and keeps its address', async () => {
  const document = documentWith(drbd);
  document.instances[uuidOf('f0f0', 0)].admin_state = 'up';
  const world = await configured(document);
  const { steps, takeovers: found } = plan(document, world);
  assert.deepEqual([steps, world.state.count('disks')], [[], 0]);
  assert.deepEqual(
    [found?.taken, found?.pending],
    [[], [{ name: instanceName(0), node: 'n1', admin_state: 'up' }]],
  );
  assert.match(String(world.state.list('networks')[0]!.reserved), /10\.20\.0\.2\b/);
});

test('an instance is left out if a node that may use its disks cannot be asked', () => {
  for (const [disk, expected] of [
    [drbd, /its node stranger has not joined/],
    [{ dev_type: 'rbd', logical_id: ['rbd', 'a'] }, /node stranger must join/],
    [
      { ...drbd, logical_id: [their_n1, their_n1, 1, 1, 1, ''], children: [lv('vg', 'a'), lv('vg', 'b')] },
      /not named NAME_data/,
    ],
  ] as const) {
    const document = documentWith(disk);
    document.nodes[their_n2!].name = 'stranger';
    document.cluster.master_node = their_n1;
    const planned = plan(document);
    assert.deepEqual([takeovers(planned), planned.fates.instances.left_out], [[], 1]);
    assert.match(JSON.stringify(planned.notes), expected);
  }
});

test('the way back is refused after a change that Ganeti does not know', async () => {
  const document = documentWith(drbd);
  const world = await configured(document);
  world.apply({ ...additionIn(plan(document, world)), time: 1, boot: 1 });
  const present = presentIn(world.state);
  const problems = (instance: object, disk: object): string => {
    const changed = { ...present, disks: [{ ...present.disks[0]!, ...disk }] };
    return String(
      wayBackProblems(parseDocument(JSON.stringify(document)), changed, {
        ...present.instances[0]!,
        ...instance,
      }),
    );
  };
  assert.equal(problems({}, {}), '');
  assert.match(problems({ primary_node: n2 }, {}), /primary node in Ganeti is n1/);
  assert.match(problems({}, { size: 20_000 }), /20000 MiB, but 10241 MiB in Ganeti/);
  assert.match(problems({}, { logical_id: [node_uuid(3), n1, 11_007, 11_007, 3, ''] }), /on another node/);
  assert.match(problems({}, { dev_type: 'plain' }), /no longer the ones/);
  assert.match(problems({ uuid: 'new' }, {}), /does not have it/);
  const without_flag = planImport(parseDocument(JSON.stringify(document)), present);
  assert.deepEqual(without_flag.guests, [], 'nobody is told to copy a disk that was taken over');
});
