import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { createFakeWorld, leftovers, node_uuid } from '../testing/fake-world.ts';
import { lead, runOp } from '../testing/harness.ts';
import { gatherJob } from './submission.ts';

const create: OpInput = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'new',
  mode: 'create',
  disk_template: 'sharedfile',
  os_type: 'noop',
  disks: [{ size: 128 }],
  nics: [],
  pnode: 'n2',
};

test('a dry run refuses what the real one would, and changes nothing otherwise', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const engine = lead(world, 1);
  const configuration = () =>
    (['cluster', 'groups', 'nodes', 'instances', 'disks'] as const).map((table) => world.state.list(table));
  const before = configuration();
  const ops: readonly OpInput[] = [
    create,
    { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' },
    { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' },
    { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' },
    { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web' },
    { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'hard' },
    { OP_ID: 'OP_NODE_REMOVE', node_name: 'n3' },
    { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only' },
    { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', offline: true },
    { OP_ID: 'OP_GROUP_ADD', group_name: 'g2' },
    { OP_ID: 'OP_TEST_DELAY', duration: 1e4 },
  ];
  for (const op of ops)
    assert.deepEqual(
      await runOp(world, { ...op, dry_run: true }),
      op === create ? [node_uuid(2)] : null,
      op.OP_ID,
    );
  assert.deepEqual(configuration(), before);
  assert.deepEqual(
    world.calls.filter(
      ({ verb }) => !['node.check', 'disk.info', 'instance.describe', 'takeover.dry-start'].includes(verb),
    ),
    [],
  );
  assert.deepEqual([world.barred.size, world.removed_members], [0, []]);
  assert.equal(world.state.count('jobs'), ops.length);

  const taken = await runOp(world, { ...create, instance_name: 'web', dry_run: true });
  assert.match(String(taken), /web/);
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_GROUP_REMOVE', group_name: 'g2', dry_run: true })),
    /no node group "g2"/,
  );
  assert.match(
    String(await runOp(world, { OP_ID: 'OP_GROUP_REMOVE', group_name: 'default', dry_run: true })),
    /node n1 is in it/,
  );
  assert.deepEqual(leftovers(world), []);

  const uuid = 'inst-web';
  world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { admin_state: 'down' } });
  const rename = { OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'web', new_name: 'shop', dry_run: true };
  assert.match(
    String(await runOp(world, rename)),
    /cannot confirm that .* is stopped: it is still running on node n1/,
  );
  engine.stop();
});

test('a dry run of a mirrored instance answers both nodes, the primary first', async () => {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_disk_templates: ['mirror'] } });
  const engine = lead(world, 1);
  const op = { ...create, disk_template: 'mirror', snode: 'n1', dry_run: true };
  assert.deepEqual(await runOp(world, op), [2, 1].map(node_uuid));
  engine.stop();
});

test('dependencies, priority and reason are taken from the opcodes, where Ganeti’s clients put them', () => {
  const plain = { priority: 0, depends: [], reason: [] };
  const op = { OP_ID: 'OP_TEST_DELAY', duration: 0 };
  const given = {
    ...op,
    priority: -10,
    depends: [
      [-1, ['success']],
      [7, []],
    ],
    reason: [['me', 'why', 5]],
  };
  const { priority, depends, reason } = gatherJob({
    ...plain,
    ops: [op, given, { ...op, reason: [['x', 'y', 1]] }],
  });
  assert.deepEqual(
    [priority, depends, reason],
    [
      -10,
      [
        { job: -1, states: ['success'] },
        { job: 7, states: [] },
      ],
      [],
    ],
  );
  assert.deepEqual(gatherJob({ ...plain, priority: 10, ops: [given] }).priority, 10);
  assert.deepEqual(gatherJob({ ...plain, ops: [given] }).reason, [['me', 'why', 5]]);
  const bad = [
    { depends: [[1]] },
    { depends: [[1, ['running']]] },
    { depends: [['x', []]] },
    { reason: ['me'] },
  ];
  for (const wrong of bad)
    assert.throws(
      () => gatherJob({ ...plain, ops: [{ ...op, ...wrong }] }),
      /OP_TEST_DELAY: parameter .* expected \[/,
    );
});

test('a dry run asks the nodes on which guests would start', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  world.addInstance('idle', { node: node_uuid(2), up: false });
  const engine = lead(world, 1);
  const dry = async (op: OpInput) => String(await runOp(world, { ...op, dry_run: true }));
  const evacuate = { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only' };
  const migrate = { OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1' };
  world.nodes.get(node_uuid(2))!.problems = ['no bridge'];
  assert.match(
    await dry({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'idle' }),
    /n2 could not start .*no bridge/,
  );
  assert.match(await dry({ ...evacuate, remote_node: 'n2' }), /n2 cannot take instance web: no bridge/);
  for (const op of [evacuate, migrate]) assert.equal(await dry(op), 'null');
  world.nodes.get(node_uuid(3))!.problems = ['no bridge'];
  for (const op of [evacuate, migrate]) assert.match(await dry(op), /cannot take instance web: no bridge/);
  engine.stop();
});
