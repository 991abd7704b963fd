import assert from 'node:assert/strict';
import { test } from 'node:test';
import { effectOf } from '../../engine/guest-effects.ts';
import { createFakeWorld, type Hooks, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { runsOn, web } from '../../testing/scenario.ts';
import { NodeCallError } from '../../types.ts';
import { opcodes } from '../registry.ts';

function setUp({ template = 'mirror', up = true, hooks = {} as Hooks } = {}) {
  const world = createFakeWorld();
  const uuid = world.addInstance('web', { template, up });
  lead(world, 1, hooks);
  const run = async (name: string, more: object = {}): Promise<string> =>
    String(await runOp(world, { OP_ID: `OP_${name}`, instance_name: 'web', ...more }));
  return {
    world,
    uuid,
    run,
    migrate: (more: object = {}) =>
      run('INSTANCE_MIGRATE', { target_node: 'n3', allow_new_replica: true, ...more }),
    disk: () => world.state.get('disks', web(world)!.disks[0]!)!,
    hasCopied: (): boolean => world.calls.some(({ verb }) => verb === 'disk.make'),
  };
}

const by_replacement =
  /skein instance replace-disks -n n3 web .* then run: skein instance migrate -n n3 web$/;

test('a dry run names the new replica, the deletion and the migration, and changes nothing', async () => {
  const { world, migrate, disk, hasCopied } = setUp();
  const before = disk();
  assert.equal(await migrate({ dry_run: true }), 'null');
  assert.deepEqual(
    world.job(1).ops[0]!.log.map((line) => line[3]),
    [
      'would fill a new replica of instance web on node n3, beside its present replicas',
      'would delete the replica of instance web on node n2 when the new one is in sync',
      'would migrate instance web from node n1 to node n3',
      `would need ${before.size} MiB in storage pool default-dir on node n1`,
      `would need ${before.size} MiB in storage pool default-dir on node n3`,
    ],
  );
  assert.deepEqual([disk(), hasCopied()], [before, false]);
});

test('a target that could not run the guest is refused before anything is copied', async () => {
  for (const dry_run of [true, false]) {
    const { world, uuid, migrate, hasCopied } = setUp();
    world.nodes.get(node_uuid(3))!.problems = ['bridge br0 is missing'];
    assert.match(await migrate({ dry_run }), /node n3 cannot take instance web: bridge br0 is missing/);
    world.nodes.get(node_uuid(3))!.problems = [];
    const changes = { beparams: { maxmem: 10_000_000, minmem: 10_000_000 } };
    world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes });
    assert.match(await migrate({ dry_run }), /n3: needs \d+ MiB of memory/);
    world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { drained: true } });
    assert.match(await migrate({ dry_run }), /n3 is drained/);
    assert.ok(!hasCopied());
  }
});

test('the guest leaves a drained node, and the secondary node needs no copy', async () => {
  const { world, migrate, hasCopied } = setUp();
  assert.deepEqual([await migrate({ target_node: 'n2' }), hasCopied()], ['null', false]);
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(2), changes: { drained: true } });
  assert.deepEqual([await migrate(), runsOn(world)], ['null', [node_uuid(3)]]);
});

test('whichever call fails, the guest runs with two replicas in sync, and no other volume is left', async () => {
  const whole = setUp();
  await whole.migrate();
  const secondaries = new Set<string | undefined>();
  const sent = whole.world.calls.findIndex(({ verb }) => verb === 'instance.send');
  for (const { key, verb } of whole.world.calls.slice(0, sent + 1)) {
    const call: Hooks['call'] = (seen) => {
      assert.equal(disk().mirror!.in_sync.length, 2);
      if (!seen.key.undo && seen.key.step === key.step) throw new NodeCallError('failed', 'it broke');
    };
    const { world, migrate, disk } = setUp({ hooks: { call } });
    const succeeded = (await migrate()) === 'null';
    const { uuid, mirror } = disk();
    assert.deepEqual([runsOn(world), mirror!.in_sync.length], [[node_uuid(succeeded ? 3 : 1)], 2], verb);
    // A host that could not delete its old volume does that by itself later.
    if (succeeded && verb === 'disk.discard') continue;
    for (const [node, { disks }] of world.nodes)
      assert.deepEqual([...disks], mirror!.nodes.includes(node) ? [uuid] : [], verb);
    assert.deepEqual(leftovers(world), [], verb);
    secondaries.add(mirror!.nodes[1]);
  }
  assert.deepEqual([...secondaries], [node_uuid(2), node_uuid(3)]);
});

test('a repair may interrupt the copy, but not the migration', async () => {
  const effects = new Map<string, string>();
  const call: Hooks['call'] = ({ verb }) =>
    void effects.set(verb, effectOf(opcodes, world.state, world.job(1), 'web'));
  const { world, migrate } = setUp({ hooks: { call } });
  await migrate();
  assert.deepEqual([effects.get('disk.mirror'), effects.get('instance.send')], ['none', 'power']);
});

test('the other commands refuse, and name the migration', async () => {
  const { run, hasCopied } = setUp();
  for (const name of ['MIGRATE', 'FAILOVER', 'MOVE'])
    assert.match(
      await run(`INSTANCE_${name}`, { target_node: 'n3' }),
      /run: skein instance migrate -n n3 web$/,
    );
  assert.ok(!hasCopied());
});

test('the refusal to move a stopped instance suggests replace-disks and failover', async () => {
  const { run } = setUp({ up: false });
  for (const name of ['FAILOVER', 'MOVE'])
    assert.match(
      await run(`INSTANCE_${name}`, { target_node: 'n3' }),
      /skein instance replace-disks -n n3 web .* then run: skein instance failover -n n3 web$/,
    );
});

const obstacles: Readonly<Record<string, () => Promise<ReturnType<typeof setUp>>>> = {
  DRBD: async () => setUp({ template: 'drbd' }),
  async 'feature level 7'() {
    const scene = setUp();
    scene.world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 6 } });
    return scene;
  },
  async snapshots() {
    const scene = setUp();
    await scene.run('SNAPSHOT_CREATE', { snapshot_name: 'monday' });
    return scene;
  },
};

for (const [obstacle, prepare] of Object.entries(obstacles))
  test(`the refusal because of ${obstacle} names commands that lead to the node`, async () => {
    const { world, uuid, run, migrate, disk } = await prepare();
    const refusal = await migrate();
    assert.ok(refusal.includes(obstacle), refusal);
    assert.match(refusal, by_replacement);
    assert.match(await migrate({ allow_new_replica: false }), by_replacement);
    await run('INSTANCE_REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' });
    const if_disk_epoch = disk().mirror!.epoch;
    world.apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk: disk().uuid, if_disk_epoch });
    assert.deepEqual([await migrate(), runsOn(world)], ['null', [node_uuid(3)]]);
  });

test('the Raft log refuses another secondary below level 7, on the primary node, and for a stopped copy', () => {
  const { world, uuid, disk } = setUp();
  const to = { uuid: 'copy', size: disk().size, logical_id: ['loop', '/srv/web/copy'] } as const;
  const move = (second: number, live: boolean): string => {
    const moves = [{ from: 'disk-web', to }];
    const fields = { time: 1, uuid, if_epoch: 1, moves, live, second: node_uuid(second) };
    return JSON.stringify(world.state.foresee({ type: 'instance-disks-move', ...fields }));
  };
  assert.match(move(3, true), /"ok":true/);
  assert.match(move(1, true), /cannot be its primary node/);
  world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { admin_state: 'down' } });
  assert.match(move(3, false), /only copies of all mirrored disks of the running instance/);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 6 } });
  assert.match(move(3, true), /needs feature level 7/);
});
