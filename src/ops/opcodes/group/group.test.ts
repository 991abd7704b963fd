import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, leftovers } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { inheritedState } from '../common/static-state.ts';

test('a group is made with a policy, filled, renamed, changed and removed when it is empty', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const group = (name: string) => world.state.list('groups').find((each) => each.name === name);
  const add: OpInput = {
    OP_ID: 'OP_GROUP_ADD',
    group_name: 'rack2',
    alloc_policy: 'last_resort',
    ipolicy: { 'vcpu-ratio': 2 },
    ndparams: { spindle_count: 4 },
    hv_state: {},
  };
  assert.equal(await runOp(world, add), null);
  assert.match(String(await runOp(world, add)), /node group rack2 already exists/);
  const made = group('rack2')!;
  assert.deepEqual(
    [made.alloc_policy, made.ipolicy, made.ndparams],
    ['last_resort', { 'vcpu-ratio': 2 }, { spindle_count: 4 }],
  );

  assert.equal(await runOp(world, { OP_ID: 'OP_GROUP_RENAME', group_name: 'rack2', new_name: 'r2' }), 'r2');
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_GROUP_RENAME', group_name: 'r2', new_name: 'default' })),
    /node group default already exists/,
  );
  const assign: OpInput = { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: made.uuid, nodes: ['n1', 'n3'] };
  assert.equal(await runOp(world, assign), null);
  assert.deepEqual(
    world.state.list('nodes').flatMap((node) => (node.group === made.uuid ? [node.name] : [])),
    ['n1', 'n3'],
  );
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_GROUP_REMOVE', group_name: 'r2' })),
    /node group r2 cannot be removed: node n1 is in it/,
  );

  assert.deepEqual(
    await runOp(world, {
      OP_ID: 'OP_GROUP_SET_PARAMS',
      group_name: 'r2',
      ndparams: { spindle_count: 'default' },
      diskparams: { mirror: { 'resync-rate': 100 } },
    }),
    [
      ['ndparams/spindle_count', 'default'],
      ['diskparams/mirror/resync-rate', 100],
    ],
  );
  assert.deepEqual(
    [group('r2')?.ndparams, group('r2')?.diskparams],
    [{}, { mirror: { 'resync-rate': 100 } }],
  );

  await runOp(world, { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'default', nodes: ['n1', 'n3'] });
  assert.equal(await runOp(world, { OP_ID: 'OP_GROUP_REMOVE', group_name: 'r2' }), null);
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_GROUP_REMOVE', group_name: 'default' })),
    /node n1 is in it/,
  );
  assert.deepEqual(leftovers(world), []);
  engine.stop();
});

test('nodes do not part the copies of an instance unless they are forced', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  world.addInstance('web', { template: 'mirror' });
  await runOp(world, { OP_ID: 'OP_GROUP_ADD', group_name: 'far' });
  const groupOf = (name: string) => world.state.list('nodes').find((node) => node.name === name)?.group;
  const away: OpInput = { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'far', nodes: ['n1'] };
  assert.match(String(await runOp(world, away)), /in different groups: web; use --force/);
  assert.equal(groupOf('n1'), groupOf('n2'));
  assert.equal(await runOp(world, { ...away, force: true }), null);
  assert.notEqual(groupOf('n1'), groupOf('n2'));
  engine.stop();
});

test('hv_state and disk_state: a node has its own, its group’s and the cluster’s, value by value', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const node = { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1' };
  const disk_state = { plain: { vg: { disk_reserved: 5 } } };
  for (const op of [
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', hv_state: { kvm: { mem_node: 1, mem_hv: 1, cpu_node: 1 } } },
    { OP_ID: 'OP_GROUP_SET_PARAMS', group_name: 'default', hv_state: { kvm: { mem_hv: 2 } }, disk_state },
    { ...node, hv_state: { kvm: { mem_hv: 3, cpu_node: '3' } } },
    { ...node, hv_state: { kvm: { mem_hv: 'default' } } },
  ])
    await runOp(world, op);
  const levels = (['cluster', 'groups', 'nodes'] as const).map((table) => world.state.list(table)[0]!);
  assert.deepEqual(inheritedState(...levels), {
    hv_state_static: { kvm: { mem_node: 1, mem_hv: 2, cpu_node: 3 } },
    disk_state_static: disk_state,
  });
  engine.stop();
});
