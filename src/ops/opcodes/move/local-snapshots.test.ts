/** A failed move loses no snapshot. resume.test.ts kills the leader at each step of a successful one. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type FakeWorld, type Hooks, leftovers } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { runsOn } from '../../testing/scenario.ts';
import { addSnapshot, assertSnapshotOn } from '../../testing/snapshot-scenarios.ts';
import { NodeCallError } from '../../types.ts';

function setUp(template = 'file'): FakeWorld {
  const world = createFakeWorld();
  const changes = { enabled_disk_templates: ['file', 'plain'], volume_group_name: 'xenvg' } as const;
  world.apply({ type: 'cluster-set', time: 1, changes });
  world.addInstance('web', { template });
  addSnapshot(world, ['node-1']);
  return world;
}

const ownerIn = ({ state }: FakeWorld): string => state.get('instances', 'inst-web')!.owner.node;
const drain = {
  OP_ID: 'OP_NODE_EVACUATE',
  node_name: 'n1',
  mode: 'primary-only',
  skein_drain: true,
  skein_local_disks: 'move',
};

for (const OP_ID of ['OP_INSTANCE_MOVE', 'OP_INSTANCE_MIGRATE']) {
  const op = { OP_ID, instance_name: 'web', target_node: 'n2' };

  async function undisturbed(): Promise<FakeWorld> {
    const world = setUp();
    lead(world, 1);
    assert.equal(await runOp(world, op), null);
    return world;
  }

  test(`${OP_ID}: whichever step fails, only the owner keeps the snapshot`, async () => {
    const owners = new Set<string>();
    for (const failing of (await undisturbed()).calls) {
      const world = setUp();
      lead(world, 1, {
        call({ key }) {
          if (!key.undo && key.step === failing.key.step) throw new NodeCallError('failed', 'no space');
        },
      });
      await runOp(world, op);
      assertSnapshotOn(world, ownerIn(world));
      owners.add(ownerIn(world));
      if (ownerIn(world) === 'node-1') assert.deepEqual(leftovers(world), [], failing.verb);
      if (failing.verb === 'snapshot.copy')
        assert.ok(!world.calls.some(({ verb }) => verb === 'instance.stop'), 'the guest was stopped in vain');
    }
    assert.deepEqual([...owners], ['node-1', 'node-2']);
  });

  test(`${OP_ID}: if it is canceled between two leaders, only the owner keeps the snapshot`, async () => {
    for (const at of (await undisturbed()).proposals.keys()) {
      const world = setUp();
      let dead = false;
      const first = lead(world, 1, {
        proposal(_command, count) {
          dead ||= count >= at;
          return dead ? 'lose' : 'apply';
        },
      });
      const [job = 0] = world.submit([op]);
      await settle(world, () => dead || ended(world, job));
      first.stop();
      if (!ended(world, job)) world.apply({ type: 'job-cancel', time: 2, job });
      const second = lead(world, 2);
      await settle(world, () => ended(world, job));
      second.stop();
      assertSnapshotOn(world, ownerIn(world));
    }
  });

  test(`${OP_ID}: below feature level 4, snapshots are refused before anything is copied`, async () => {
    const world = setUp();
    world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 3 } });
    lead(world, 1);
    assert.match(
      String(await runOp(world, op)),
      /below feature level 4, .* skein snapshot remove web first$/,
    );
    assert.deepEqual(world.calls, []);
  });
}

test('the state lets local disks move only to a node that has their snapshots, and only from feature level 4', () => {
  const world = setUp();
  const [time, node] = [1, 'node-2'];
  const begin = () =>
    world.apply({ type: 'migration-begin', time, uuid: 'inst-web', if_epoch: 1, node, boot: 1, job: 1 });
  for (const status of ['partial', 'complete'] as const) {
    assert.throws(begin, /node n2 has no complete copy of snapshot first/);
    world.apply({ type: 'snapshot-copy', time, uuid: 'snapshot-1', node, status });
  }
  world.apply({ type: 'cluster-set', time, changes: { feature_level: 3 } });
  assert.throws(begin, /cannot move its local disks, because it has snapshots/);
  world.apply({ type: 'cluster-set', time, changes: { feature_level: 4 } });
  begin();
});

test('a drain takes snapshots along from feature level 4, and an undrain brings them back', async () => {
  const world = setUp();
  lead(world, 1);
  await runOp(world, drain);
  assert.notEqual(ownerIn(world), 'node-1');
  assertSnapshotOn(world, ownerIn(world));
  await runOp(world, { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' });
  assertSnapshotOn(world, 'node-1');
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 3 } });
  assert.match(String(await runOp(world, drain)), /feature level 4/);
});

test('logical volumes with snapshots do not move', async () => {
  const world = setUp('plain');
  lead(world, 1);
  for (const OP_ID of ['OP_INSTANCE_MOVE', 'OP_INSTANCE_MIGRATE'])
    assert.match(
      String(await runOp(world, { OP_ID, instance_name: 'web', target_node: 'n2' })),
      /cannot move its plain disks, because it has snapshots; remove them first/,
    );
  assert.match(String(await runOp(world, drain)), /plain disks with snapshots cannot be moved/);
  assert.deepEqual(world.calls, []);
});

const move = { OP_ID: 'OP_INSTANCE_MOVE', instance_name: 'web', target_node: 'n2' };
const failsOnTarget = (...verbs: readonly string[]): Hooks => ({
  call({ verb, node }) {
    if (node === 'node-2' && verbs.includes(verb)) throw new NodeCallError('failed', 'broken');
  },
});
const withDisk = ({ nodes }: FakeWorld): readonly string[] =>
  [...nodes].flatMap(([uuid, { disks }]) => (disks.has('disk-web') ? uuid : []));

test('a move goes back after a failed start, whenever the leader changes', async () => {
  for (let at = 0, is_over = false; !is_over; at++) {
    const world = setUp();
    const first = lead(world, 1, failsOnTarget('instance.start'));
    world.onApplied(() => {
      if (world.proposals.length > at) first.stop();
    });
    world.submit([move]);
    await settle(world, () => world.proposals.length > at || ended(world, 1));
    is_over = ended(world, 1);
    first.stop();
    lead(world, 2, failsOnTarget('instance.start'));
    await settle(world, () => ended(world, 1));
    assert.match(String(world.job(1).ops[0]!.result), /did not start on node n2.*back on node n1.*broken/);
    assert.deepEqual([runsOn(world), withDisk(world), leftovers(world)], [['node-1'], ['node-1'], []]);
    assertSnapshotOn(world, 'node-1');
  }
});

const reasons_to_stay: Readonly<Record<string, (world: FakeWorld) => Hooks>> = {
  'the guest may have written on the target': () => ({
    call({ verb, args }) {
      if (verb === 'instance.start' && !args['paused']) throw new NodeCallError('failed', 'broken');
    },
  }),
  'the target does not confirm the stop': () => failsOnTarget('instance.start', 'instance.stop'),
  'the former disk is gone': (world) => ({
    call({ verb }) {
      if (verb !== 'instance.start') return;
      world.nodes.get('node-1')!.disks.delete('disk-web');
      throw new NodeCallError('failed', 'broken');
    },
  }),
};
for (const [reason, hooksFor] of Object.entries(reasons_to_stay))
  test(`a move does not go back if ${reason}`, async () => {
    const world = setUp();
    lead(world, 1, hooksFor(world));
    assert.match(String(await runOp(world, move)), /was moved to node n2, but did not start there/);
    assert.deepEqual([ownerIn(world), withDisk(world), runsOn(world)], ['node-2', ['node-2'], []]);
    assertSnapshotOn(world, 'node-2');
  });

test('a new leader does not repeat a return that was refused', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file' });
  const source = { time: 1, uuid: 'node-1', boot: 1 };
  let is_clearing = false;
  const first = lead(world, 1, {
    call({ verb, args }) {
      if (verb === 'instance.start' && args['paused']) {
        world.apply({ type: 'node-going-down', ...source });
        throw new NodeCallError('failed', 'broken');
      }
      is_clearing ||= verb === 'disk.remove';
      if (is_clearing) first.stop();
    },
  });
  world.submit([move]);
  await settle(world, () => is_clearing);
  assert.match(JSON.stringify(world.job(1).ops[0]!.log), /cannot go back: .*shutting down/);
  world.apply({ type: 'node-returned', ...source });
  lead(world, 2);
  await settle(world, () => ended(world, 1));
  assert.deepEqual([world.job(1).status, ownerIn(world), withDisk(world)], ['success', 'node-2', ['node-2']]);
});
