/**
 * Tests that a failover never stops a guest if the target could not start it, and that a guest whose start
 * fails is moved to another node or back.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const failover = { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' };
const horizon = { kind: 'horizon', text: 'silent' } as const;

/**
 * Returns hooks that make some calls fail.
 * @param failing The verb and node of each such call, such as `instance.start n2`.
 */
const failingCalls = (failing: readonly string[]): Hooks => ({
  call: ({ verb, node }) => {
    if (failing.includes(`${verb} ${node.replace('node-', 'n')}`))
      throw new NodeCallError('failed', 'broken');
  },
});

/** Instance `web` runs on n1. */
function setUp(failing: readonly string[] = [], template = 'sharedfile', nodes = 3) {
  const world = createFakeWorld(nodes);
  world.addInstance('web', { template });
  lead(world, 1, failingCalls(failing));
  return world;
}

const run = async (world: FakeWorld, op: object) => String(await runOp(world, { ...failover, ...op }));
const runsOn = ({ nodes }: FakeWorld) =>
  [...nodes].flatMap(([uuid, { guests }]) => (guests.has('web') ? uuid.replace('node-', 'n') : []));
const acts = ({ calls }: FakeWorld) =>
  calls
    .filter(({ verb }) => verb === 'instance.start' || verb === 'instance.stop')
    .map(({ verb, node, args }) =>
      `${verb.slice(9)} ${node.replace('node-', 'n')} ${args['epoch'] ?? ''}`.trim(),
    );

function loseFirstNode(world: FakeWorld): void {
  world.evidence.set(node_uuid(1), horizon);
  world.nodes.get(node_uuid(1))!.guests.clear();
}

test('a guest is not stopped for a node that does not see its disk', async () => {
  const world = setUp();
  world.nodes.get(node_uuid(3))!.unmounted = true;
  assert.match(await run(world, { target_node: 'n3' }), /n3 cannot take instance web: disk 0 is missing/);
  assert.deepEqual(acts(world), []);
});

for (const [lacking, other] of [
  [2, 'n3'],
  [3, 'n2'],
] as const) {
  for (const op of [{}, { skein_repair: true }, { OP_ID: 'OP_INSTANCE_MIGRATE' }]) {
    test(`n${lacking} lacks the disk and is passed over: ${JSON.stringify(op)}`, async () => {
      const world = setUp();
      world.nodes.get(node_uuid(lacking))!.unmounted = true;
      if ('skein_repair' in op) loseFirstNode(world);
      assert.equal(await run(world, op), 'null');
      assert.deepEqual([runsOn(world), leftovers(world)], [[other], []]);
    });
  }
}

test('where no node could start it, the error has the reason of each', async () => {
  const world = setUp();
  world.nodes.get(node_uuid(2))!.unmounted = true;
  world.nodes.get(node_uuid(3))!.problems = ['no such machine type'];
  const error = await run(world, {});
  assert.match(error, /n2.*disk 0 is missing/);
  assert.match(error, /n3.*no such machine type/);
  assert.deepEqual(acts(world), []);
});

test('a reboot, a backup and a move do not stop a guest that would not start again', async () => {
  const world = setUp([], 'file');
  for (const node of world.nodes.values()) node.problems = ['no bridge'];
  for (const op of [
    { OP_ID: 'OP_INSTANCE_REBOOT', reboot_type: 'hard' },
    { OP_ID: 'OP_BACKUP_EXPORT', target_node: 'n2' },
    { OP_ID: 'OP_INSTANCE_MOVE', target_node: 'n2' },
  ])
    assert.match(await run(world, op), /no bridge/);
  assert.deepEqual(acts(world), []);
});

test('a failed start is stopped, and the next node gets a new epoch', async () => {
  const world = setUp(['instance.start n2']);
  loseFirstNode(world);
  assert.equal(await run(world, { skein_repair: true, target_node: 'n2' }), 'null');
  assert.deepEqual(acts(world), ['start n2 2', 'stop n2', 'start n3 3']);
  const { owner_log } = world.state.get('instances', 'inst-web')!;
  assert.equal(owner_log.at(-1)!.evidence.kind, 'stopped');
});

test('from a node that was named it goes back, and the job fails', async () => {
  const world = setUp(['instance.start n2']);
  assert.match(
    await run(world, { target_node: 'n2' }),
    /did not start on node n2, and was restarted on node n1/,
  );
  assert.deepEqual(acts(world), ['stop n1', 'start n2 2', 'stop n2', 'start n1 3']);
});

test('after three nodes it goes back', async () => {
  const world = setUp(
    [2, 3, 4, 5].map((n) => `instance.start n${n}`),
    'sharedfile',
    5,
  );
  assert.match(await run(world, {}), /restarted on node n1/);
  assert.equal(acts(world).at(-1), 'start n1 5');
});

test('it goes nowhere else unless the failed start is known to be over', async () => {
  const world = setUp(['instance.start n2', 'instance.stop n2']);
  assert.match(await run(world, { target_node: 'n2' }), /was moved to node n2, but did not start there/);
  assert.deepEqual(acts(world), ['stop n1', 'start n2 2', 'stop n2']);
});

test('it does not go back to a copy that is not in sync', async () => {
  const world = setUp(['instance.start n2'], 'mirror');
  assert.match(await run(world, {}), /was moved to node n2, but did not start there/);
  assert.deepEqual(acts(world), ['stop n1', 'start n2 2']);
});

test('a repair chooses no other node where the repair policy forbids it', async () => {
  const world = setUp(['instance.start n2']);
  const tags = ['ganeti:watcher:autorepair:migrate'];
  await runOp(world, { OP_ID: 'OP_TAGS_SET', kind: 'instance', name: 'web', tags });
  loseFirstNode(world);
  assert.match(await run(world, { skein_repair: true, target_node: 'n2' }), /did not start there/);
  assert.deepEqual(runsOn(world), []);
});

test('a new leader continues from any entry', async () => {
  for (let at = 0, reached = true; reached; at++) {
    const world = createFakeWorld(4);
    world.addInstance('web');
    world.nodes.get(node_uuid(2))!.unmounted = true;
    const hooks = failingCalls(['instance.start n3', 'instance.start n4']);
    reached = false;
    const proposal = (_command: unknown, count: number) => {
      reached ||= count === at;
      return count === at ? ('apply-then-lose' as const) : ('apply' as const);
    };
    const first = lead(world, 1, { ...hooks, proposal });
    const [id = 0] = world.submit([failover]);
    await settle(world, () => reached || ended(world, id));
    first.stop();
    lead(world, 2, hooks);
    await settle(world, () => ended(world, id));
    assert.match(JSON.stringify(world.job(id).ops[0]!.result), /restarted on node n1/, `entry ${at}`);
    assert.deepEqual([runsOn(world), leftovers(world)], [['n1'], []], `entry ${at}`);
  }
});

for (const lacking of [2, 3]) {
  test(`an evacuation and a new instance pass over n${lacking}, which lacks something`, async () => {
    const world = setUp();
    world.nodes.get(node_uuid(lacking))!.problems = ['no such accelerator'];
    await runOp(world, { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all', skein_drain: true });
    assert.deepEqual(runsOn(world), [`n${5 - lacking}`]);
    const create = {
      OP_ID: 'OP_INSTANCE_CREATE',
      mode: 'create',
      disk_template: 'diskless',
      disks: [],
      nics: [],
    };
    assert.deepEqual(await runOp(world, { ...create, instance_name: 'db' }), [`n${5 - lacking}`]);
  });
}

test('while older agents may be members, a failed start is not tried elsewhere', async () => {
  const world = setUp(['instance.start n2']);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  assert.match(await run(world, { target_node: 'n2' }), /was moved to node n2, but did not start there/);
  assert.deepEqual(acts(world), ['stop n1', 'start n2 2']);
});

for (const [reason, failing, unmounted] of [
  ['fails its check', [], true],
  ['cannot start the guest', ['instance.start n2'], false],
]) {
  for (const leaders of [1, 2]) {
    const change = leaders === 1 ? '' : ', even under a new leader';
    test(`if the first target of a repair ${reason}, a drain of the next target waits for the guest${change}`, async () => {
      const world = createFakeWorld(3);
      world.addInstance('web');
      world.nodes.get(node_uuid(2)).unmounted = unmounted;
      loseFirstNode(world);
      const answer = Promise.withResolvers();
      let is_checking = false;
      const hooks = {
        async call(call, count) {
          failingCalls(failing).call(call, count);
          if (call.verb !== 'node.check' || call.node !== node_uuid(3)) return;
          is_checking = true;
          await answer.promise;
        },
      };
      const first = lead(world, 1, hooks);
      const [repair] = world.submit([{ ...failover, skein_repair: true, target_node: 'n2' }]);
      await settle(world, () => is_checking);
      if (leaders === 2) first.stop();
      const [drain] = world.submit([{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', drained: true }]);
      if (leaders === 2) lead(world, 2, hooks);
      await settle(world, () => world.job(drain).status !== 'queued');
      assert.equal(world.job(drain).status, 'waiting');
      answer.resolve();
      await settle(world, () => ended(world, repair) && ended(world, drain));
      assert.deepEqual([runsOn(world), world.job(drain).status], [['n3'], 'success']);
    });
  }
}

test('a repair does not fall back to a drained secondary node while another job has locked it', async () => {
  const world = setUp([], 'mirror');
  await runOp(world, { OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n2', drained: true });
  world.apply({ type: 'node-boot', time: 2, uuid: node_uuid(1), boot: 2 });
  loseFirstNode(world);
  const [delay] = world.submit([{ OP_ID: 'OP_TEST_DELAY', duration: 60, on_nodes: ['n2'], no_locks: false }]);
  await settle(world, () => world.job(delay).status === 'running');
  const repair = { skein_repair: true, target_node: 'n1' };
  assert.match(await run(world, repair), /node n2 is locked by another job/);
  await settle(world, () => ended(world, delay));
  assert.equal(await run(world, repair), 'null');
  assert.deepEqual(runsOn(world), ['n2']);
});
