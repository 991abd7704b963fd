/**
 * Tests the hooks around operations: where they run, which variables they get, the effect of a failure, and
 * their cost when there are no scripts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { createFakeWorld, type FakeWorld, leftovers, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../testing/harness.ts';

const all = [1, 2, 3].map(node_uuid);
const create: OpInput = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'create',
  os_type: 'noop',
  disk_template: 'sharedfile',
  disks: [{ size: 128 }],
  nics: [{}],
  pnode: 'n2',
};

function withHooks(hooks: readonly string[], nodes = all): FakeWorld {
  const world = createFakeWorld();
  for (const uuid of nodes) world.apply({ type: 'node-hooks', time: 1, uuid, hooks });
  return world;
}

/** Returns each run of hooks with its phase and node, such as `pre n1`, and its environment. */
const runs = (world: FakeWorld) =>
  world.calls
    .filter(({ verb }) => verb === 'node.hooks')
    .map(({ node, args }) => ({
      where: `${String(args.phase)} ${world.state.get('nodes', node)?.name}`,
      env: args.env as Readonly<Record<string, string>>,
    }));
const places = (world: FakeWorld) => runs(world).map(({ where }) => where);
const log = (world: FakeWorld, id = 1) => world.job(id).ops[0]!.log.map(([, , , text]) => String(text));

test('an instance that is made: as planned before, as it is afterwards, on the leader and its node', async () => {
  const world = withHooks(['instance-add-post', 'instance-add-pre']);
  const engine = lead(world, 1);
  assert.deepEqual(await runOp(world, create), ['n2']);
  engine.stop();
  assert.deepEqual(places(world), ['pre n1', 'pre n2', 'post n1', 'post n2']);
  const [before, , after] = runs(world).map(({ env }) => env);
  const { INSTANCE_NAME, INSTANCE_PRIMARY, INSTANCE_STATUS, INSTANCE_DISK0_SIZE, ...others } = before!;
  assert.deepEqual(
    [INSTANCE_NAME, INSTANCE_PRIMARY, INSTANCE_STATUS, INSTANCE_DISK0_SIZE],
    ['web', 'n2', 'down', '128'],
  );
  assert.deepEqual(
    [others['HOOKS_PATH'], others['OP_CODE'], others['OBJECT_TYPE'], others['OP_TARGET'], others['MASTER']],
    ['instance-add', 'OP_INSTANCE_CREATE', 'INSTANCE', 'web', 'n1'],
  );
  assert.deepEqual([after!['INSTANCE_STATUS'], after!['POST_INSTANCE_STATUS']], ['down', 'up']);
});

test('a pre hook that fails ends the operation before it did anything', async () => {
  const world = withHooks(['instance-add-pre'], [node_uuid(2)]);
  world.failing_hooks.add('instance-add-pre');
  const engine = lead(world, 1);
  const said = await runOp(world, create);
  engine.stop();
  assert.equal(said, 'aborted by a pre hook: instance-add-pre.d/check on node n2: no room');
  assert.equal((world.job(1).ops[0]!.result as [string])[0], 'HooksAbort');
  assert.deepEqual([world.state.count('instances'), leftovers(world)], [0, []]);
  assert.ok(!world.calls.some(({ verb }) => verb === 'disk.create'));
});

test('a post hook that fails is told of, and changes nothing; one of a verification does', async () => {
  const world = withHooks(['cluster-verify-post', 'instance-stop-post'], [node_uuid(1)]);
  world.addInstance('web');
  for (const hook of ['instance-stop-post', 'cluster-verify-post']) world.failing_hooks.add(hook);
  const engine = lead(world, 1);
  assert.equal(await runOp(world, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }), null);
  assert.deepEqual(log(world), ['instance-stop-post.d/check on node n1: no room']);
  const [good, findings] = (await runOp(world, { OP_ID: 'OP_CLUSTER_VERIFY' })) as [boolean, string[][]];
  engine.stop();
  assert.equal(good, false);
  assert.equal(findings.at(-1)![1], 'ENODEHOOKS');
});

test('without scripts for it an operation asks nobody and records nothing more', async () => {
  const counts = [];
  for (const world of [createFakeWorld(), withHooks(['instance-start-pre', 'group-add-post'])]) {
    const engine = lead(world, 1);
    await runOp(world, create);
    engine.stop();
    counts.push([world.proposals.length, world.calls.length]);
  }
  assert.deepEqual(counts[0], counts[1]);
});

test('the hooks of a new cluster are run again on demand, on the leader', async () => {
  const world = withHooks(['cluster-init-post', 'cluster-init-pre']);
  const engine = lead(world, 1);
  assert.equal(await runOp(world, { OP_ID: 'OP_CLUSTER_POST_INIT' }), true);
  engine.stop();
  assert.deepEqual(places(world), ['post n1']);
});

test('a dry run asks the pre hooks, and ends', async () => {
  const world = withHooks(['instance-add-post', 'instance-add-pre'], [node_uuid(1)]);
  const engine = lead(world, 1);
  assert.deepEqual(await runOp(world, { ...create, dry_run: true }), [node_uuid(2)]);
  engine.stop();
  assert.deepEqual([places(world), world.state.count('instances')], [['pre n1'], 0]);
});

test('a node that is lost, or marked offline, is left out', async () => {
  const world = withHooks(['group-rename-pre', 'instance-add-pre']);
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { offline: true } });
  world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
  const engine = lead(world, 1);
  assert.deepEqual(await runOp(world, create), ['n2']);
  assert.deepEqual(log(world), ['skipped the pre hooks on node n1: the node is down']);
  await runOp(world, { OP_ID: 'OP_GROUP_RENAME', group_name: 'default', new_name: 'rack' });
  engine.stop();
  assert.deepEqual(places(world).slice(2), ['pre n1', 'pre n2'], 'n3 is marked offline');
});

test('nor does an instance whose host is shut down', async () => {
  const world = withHooks(['instance-stop-pre']);
  world.addInstance('web');
  world.failing_hooks.add('instance-stop-pre');
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes: { returns: 'undrained' } });
  const engine = lead(world, 1);
  assert.equal(await runOp(world, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }), null);
  engine.stop();
  assert.deepEqual(places(world), []);
});

test('a repair waits for no hook: it has no pre hooks, and its post hooks are a job of their own', async () => {
  const world = withHooks(['instance-failover-post', 'instance-failover-pre'], [node_uuid(2), node_uuid(3)]);
  world.addInstance('web');
  world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
  world.nodes.get(node_uuid(1))!.guests.clear();
  world.nodes.get(node_uuid(2))!.disks.add('disk-web');
  world.failing_hooks.add('instance-failover-pre');
  let hang: () => void = () => undefined;
  const engine = lead(world, 1, {
    call: ({ verb }) => (verb === 'node.hooks' ? new Promise((resolve) => (hang = resolve)) : undefined),
  });
  const input = {
    OP_ID: 'OP_INSTANCE_FAILOVER',
    instance_name: 'web',
    target_node: 'n2',
    skein_repair: true,
  };
  assert.equal(await runOp(world, input), null, 'though its hook hangs');
  await settle(world, () => places(world).length > 0);
  assert.deepEqual([places(world), ended(world, 2)], [['post n2'], false]);
  hang();
  await settle(world, () => ended(world, 2));
  engine.stop();
  const { INSTANCE_PRIMARY, POST_INSTANCE_PRIMARY, NEW_PRIMARY } = runs(world)[0]!.env;
  assert.deepEqual([INSTANCE_PRIMARY, POST_INSTANCE_PRIMARY, NEW_PRIMARY], ['n1', 'n2', 'n2']);
});

test('pre hooks are told the address that a NIC gets from a pool, while others draw, and across leaders', async () => {
  const world = withHooks(['instance-add-pre', 'instance-modify-pre'], [node_uuid(2)]);
  const held = Promise.withResolvers<void>();
  const told = new Map<string, string>();
  const slow: Parameters<typeof lead>[2] = {
    call({ verb, args }) {
      if (verb !== 'node.hooks') return undefined;
      const { env } = args as { env: Record<string, string> };
      told.set(env['INSTANCE_NAME']!, env['INSTANCE_NIC0_IP']!);
      return held.promise;
    },
  };
  const nic = { network: 'lan', ip: 'pool' };
  const add = (instance_name: string) => ({ ...create, instance_name, nics: [nic] });
  world.addInstance('old', { node: node_uuid(2), up: false });
  const first = lead(world, 1, slow);
  await runOp(world, { OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '10.7.0.0/24' });
  await runOp(world, {
    OP_ID: 'OP_NETWORK_CONNECT',
    network_name: 'lan',
    group_name: 'default',
    network_mode: 'bridged',
    network_link: 'br7',
  });
  const modify = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'old', nics: [['add', 0, nic]] };
  const jobs = [add('a'), add('b'), modify].flatMap((op) => world.submit([op]));
  await settle(world, () => told.size === 3);
  first.stop();
  const second = lead(world, 2, slow);
  jobs.push(...world.submit([add('c')]));
  await settle(world, () => told.size === 4);
  held.resolve();
  await settle(world, () => jobs.every((id) => ended(world, id)));
  assert.deepEqual(new Map(world.state.list('instances').map(({ name, nics }) => [name, nics[0]?.ip])), told);
  for (const name of ['d', 'e']) {
    await runOp(world, { ...add(name), dry_run: true });
    assert.equal(told.get(name), '10.7.0.5', 'what a job did not take is free again');
  }
  second.stop();
});

for (const [phase, status] of [
  ['pre', 'canceled'],
  ['post', 'running'],
] as const)
  test(`a ${phase} hook that hangs delays no restart, and its job is ${status}`, async (t) => {
    const world = withHooks([`instance-reboot-${phase}`], [node_uuid(1)]);
    world.addInstance('web');
    let is_over = false;
    t.after(() => {
      is_over = true;
    });
    const engine = lead(world, 1, {
      async call({ verb, key }) {
        while (verb === 'node.hooks' && !is_over && !world.job(key.job).cancel_requested)
          await new Promise((resolve) => setImmediate(resolve));
      },
    });
    const [reboot] = world.submit([
      { OP_ID: 'OP_INSTANCE_REBOOT', instance_name: 'web', reboot_type: 'hard' },
    ]);
    await settle(world, () => world.state.list('steps').some(({ verb }) => verb === 'node.hooks'));
    const [repair] = world.submit([
      { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web', skein_repair: true },
    ]);
    await settle(world, () => ended(world, repair!), 60_000);
    engine.stop();
    assert.deepEqual([world.job(repair!).status, world.job(reboot!).status], ['success', status]);
  });
