import assert from 'node:assert/strict';
import { test } from 'node:test';
import { poolUsage } from '../../../config/projects/pool-usage.ts';
import type { Quota } from '../../../config/projects/project-schemas.ts';
import { projectUsage } from '../../../config/projects/usage.ts';
import { clusterSet, connect, networkAdd } from '../../../config/testing/guest-networks.ts';
import { assign, projectAdd, projectSet, require_login } from '../../../config/testing/projects.ts';
import { confine } from '../../members/member-ops.ts';
import { createFakeWorld, type Hooks } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { create } from '../../testing/scenario.ts';
import { NodeCallError, type OpInput } from '../../types.ts';
import { verbTraits } from '../../verbs/node-verbs.ts';
import { opcodes } from '../registry.ts';

const op = (id: string, instance_name: string, params: object = {}): OpInput => ({
  OP_ID: `OP_${id}`,
  instance_name,
  ...params,
});
const modify = (name: string, params: object) => op('INSTANCE_SET_PARAMS', name, params);
const addDisk = (name: string) => modify(name, { disks: [['add', -1, { size: 128 }]] });
const grow = (name: string) => op('INSTANCE_GROW_DISK', name, { disk: 0, amount: 128 });
const add = (instance_name: string, params: object = {}): OpInput => ({
  ...create,
  instance_name,
  project: 'shop',
  disks: [{ size: 128 }],
  ...params,
});

/** The project has the stopped instances a and b, each with a disk of 128 MiB. */
function start(quota: Quota, hooks: Hooks = {}, template = 'sharedfile') {
  const world = createFakeWorld();
  for (const command of [
    clusterSet({ enabled_disk_templates: [template, 'file'] }),
    require_login,
    networkAdd('lan'),
    connect('lan'),
    projectAdd('shop', { networks: ['lan'] }),
  ])
    world.apply(command);
  for (const name of ['a', 'b'])
    world.apply(assign(world.addInstance(name, { up: false, template }), 'shop'));
  const limit = (to: Quota) => world.apply(projectSet('shop', { quota: to }));
  limit(quota);
  const engine = lead(world, 1, hooks);
  const run = async (input: OpInput) => String(await runOp(world, input));
  async function must(input: OpInput): Promise<void> {
    const result = await run(input);
    assert.equal(world.state.list('jobs').at(-1)?.status, 'success', `${input.OP_ID}: ${result}`);
  }
  const instance = (name: string) => world.state.find('instances', `name ${name}`)[0]!;
  return { world, engine, limit, run, must, instance, usage: () => projectUsage(world.state, 'shop') };
}

const takers: Record<string, (name: string) => OpInput> = {
  creation: (name) => add(`${name}2`),
  'new disk': addDisk,
  growth: grow,
  snapshot: (name) => op('SNAPSHOT_CREATE', name),
  clone: (name) => op('INSTANCE_CLONE', name, { new_name: `${name}2`, pnode: 'n2' }),
};

async function race(first: OpInput, second: OpInput, template?: string): Promise<void> {
  const { world, usage } = start({ disk: 384 }, {}, template);
  const ids = world.submit([first], [second]);
  await settle(world, () => ids.every((id) => ended(world, id)));
  const losers = ids.filter((id) => world.job(id).status !== 'success');
  assert.equal(losers.length, 1);
  assert.match(
    JSON.stringify(world.job(losers[0]!).ops[0]!.result),
    /128 MiB more requested, limit 384 MiB.*"insufficient_resources/,
  );
  assert.deepEqual(
    world.calls.filter(({ key, verb }) => key.job === losers[0] && !verbTraits(verb).read_only),
    [],
  );
  assert.equal(usage().disk, 384);
}

for (const [one, first] of Object.entries(takers))
  for (const [other, second] of Object.entries(takers))
    test(`of a ${one} and a ${other}, one gets the last of a quota and the other does no work`, () =>
      race(first('a'), second('b')));

test('a provider is not asked to grow a volume that the quota refuses', () =>
  race(grow('a'), grow('b'), 'ext'));

test('a job keeps what it has reserved through a change of leader and a lower limit', async () => {
  const { world, engine, run, limit, usage } = start(
    { disk: 384 },
    { call: ({ verb }) => (verb === 'disk.make' ? new Promise(() => undefined) : undefined) },
  );
  const [id] = world.submit([addDisk('a')]);
  await settle(world, () => world.calls.some(({ verb }) => verb === 'disk.make'));
  assert.match(await run(grow('b')), /256 MiB used, 128 MiB reserved by running jobs/);
  engine.stop();
  limit({ disk: 0 });
  world.advance(5_000);
  lead(world, 2);
  await settle(world, () => ended(world, id!));
  assert.equal(usage().disk, 384);
});

test('neither a failed job nor a dry run keeps any of the quota', async () => {
  const { run, must } = start(
    { disk: 384 },
    {
      call({ verb }) {
        if (verb === 'disk.make') throw new NodeCallError('failed', 'no space');
      },
    },
  );
  assert.match(await run(addDisk('a')), /no space/);
  await must({ ...addDisk('a'), dry_run: true });
  await must(grow('b'));
  assert.match(await run({ ...addDisk('a'), dry_run: true }), /quota/);
});

test('a project that is over every limit can do whatever raises no usage', async () => {
  const { must, limit, usage, instance } = start({});
  const snapshot = { snapshot_name: 'first' };
  for (const input of [
    addDisk('b'),
    op('SNAPSHOT_CREATE', 'a', snapshot),
    add('c', { forthcoming: true, beparams: { vcpus: 2 } }),
  ])
    await must(input);
  limit({ instances: 0, vcpus: 0, memory: 0, disk: 0, addresses: 0 });
  const [before, uuid] = [usage(), instance('b').disks[1]];
  for (const input of [
    op('SNAPSHOT_ROLLBACK', 'a', snapshot),
    op('INSTANCE_STARTUP', 'a'),
    op('INSTANCE_FAILOVER', 'a'),
    modify('b', { disks: [['detach', 1, {}]] }),
    modify('b', { disks: [['attach', -1, { uuid }]] }),
    modify('b', { disk_template: 'file' }),
    op('INSTANCE_MOVE', 'c', { target_node: 'n3' }),
    add('c', { commit: true, project: null, pnode: null }),
  ]) {
    await must(input);
    assert.deepEqual(usage(), before);
  }
  await must(modify('c', { beparams: { vcpus: 1 } }));
  await must(op('INSTANCE_REMOVE', 'a'));
});

test('a NIC gets the first network, an address and a source check, which only an explicit value turns off', async () => {
  const { run, must, instance } = start({ addresses: 1 });
  await must(add('c'));
  const { network, ip, nicparams } = instance('c').nics[0]!;
  assert.deepEqual([network, ip, nicparams], ['lan', '10.10.0.1', { source_check: true }]);
  for (const [source_check, expected] of [
    ['no', false],
    ['default', true],
  ] as const) {
    await must(modify('c', { nics: [['modify', 0, { source_check }]] }));
    assert.equal(instance('c').nics[0]!.nicparams['source_check'], expected);
  }
  assert.match(await run(add('d')), /quota of addresses \(1 used, 1 more requested, limit 1\)/);
  assert.match(await run(add('d', { nics: [{ link: 'br0' }] })), /cannot set mode, link or vlan/);
});

test('a running guest counts with its larger size until it is stopped or restarted', async () => {
  const { run, must, usage } = start({ vcpus: 5 });
  const resize = (vcpus: number) => modify('a', { beparams: { vcpus, memory: 128 * vcpus } });
  const startup = op('INSTANCE_STARTUP', 'a');
  const reboot = (reboot_type: string) => op('INSTANCE_REBOOT', 'a', { reboot_type });
  for (const end of [op('INSTANCE_SHUTDOWN', 'a'), reboot('hard')]) {
    for (const input of [
      resize(4),
      startup,
      resize(2),
      resize(1),
      startup,
      reboot('soft'),
      op('INSTANCE_MIGRATE', 'a'),
    ])
      await must(input);
    assert.deepEqual([usage().vcpus, usage().memory], [5, 640]);
    assert.match(await run(add('c')), /quota of vCPUs/);
    await must(end);
    assert.deepEqual([usage().vcpus, usage().memory], [2, 256]);
  }
});

test('node groups bound placement and moves, but not a failover', async () => {
  const { run, must, instance } = start({});
  await must({ OP_ID: 'OP_GROUP_ADD', group_name: 'rack' });
  await must({ OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'rack', nodes: ['n3'] });
  await must({ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: 'shop', groups: ['rack'] });
  for (const name of ['c', 'd']) {
    await must(add(name, { pnode: null, nics: [] }));
    assert.equal(instance(name).owner.node, 'node-3');
  }
  for (const input of [
    add('e'),
    op('INSTANCE_MIGRATE', 'c', { target_node: 'n1' }),
    op('INSTANCE_CHANGE_GROUP', 'c'),
  ])
    assert.match(await run(input), /outside the node groups of project shop/);
  await must(op('INSTANCE_FAILOVER', 'c', { target_node: 'n1' }));
  await must(op('INSTANCE_MIGRATE', 'c', { target_node: 'n2' }));
});

test('an instance takes its snapshots to another project, and leaves its detached disks', async () => {
  const { world, run, must, usage, instance } = start({});
  world.apply(projectAdd('blog', { quota: { disk: 255 } }));
  await must(addDisk('a'));
  const uuid = instance('a').disks[1];
  await must(modify('a', { disks: [['detach', 1, {}]] }));
  await must(op('SNAPSHOT_CREATE', 'a'));
  const move = op('INSTANCE_SET_PROJECT', 'a', { project: 'blog' });
  assert.match(await run(move), /0 MiB used, 256 MiB more requested/);
  world.apply(projectSet('blog', { quota: { disk: 500 } }));
  await must(move);
  assert.equal(usage().disk, 256);
  assert.match(
    await run(modify('a', { disks: [['attach', -1, { uuid }]] })),
    /does not belong to project blog/,
  );
});

/** The project also has the instance c, with 128 MiB in the pool `fast`. The pool `bulk` is not granted. */
async function withPools(fast: number) {
  const started = start({});
  const { world, must } = started;
  for (const name of ['fast', 'bulk'])
    world.apply({
      type: 'pool-add',
      time: 1,
      pool: { uuid: name, name, kind: 'shared-dir', location: `/pools/${name}`, nodes: null },
    });
  const set = (params: object) => must({ OP_ID: 'OP_PROJECT_SET_PARAMS', project_name: 'shop', ...params });
  await set({ pools: { fast } });
  await must(add('c', { disks: [{ size: 128, pool: 'fast' }], start: false }));
  return { ...started, set, project: () => world.state.get('projects', 'shop')! };
}

const move = (name: string, pool: string) => op('INSTANCE_MOVE_DISK', name, { disks: [0], pool });

const pool_takers: typeof takers = {
  ...takers,
  creation: () => add('d', { disks: [{ size: 128, pool: 'fast' }] }),
  move: () => move('a', 'fast'),
};

for (const [what, taker] of Object.entries(pool_takers))
  test(`of a ${what} and a move, only one gets the last of the quota of a pool`, async () => {
    const { world, run, set } = await withPools(255);
    assert.match(await run(taker('c')), /disk space in pool fast \(128 MiB used, 128 MiB more/);
    await set({ pools: { fast: 256 } });
    const ids = world.submit([taker('c')], [move('b', 'fast')]);
    await settle(world, () => ids.every((id) => ended(world, id)));
    assert.deepEqual(ids.map((id) => world.job(id).status).sort(), ['error', 'success']);
    assert.equal(poolUsage(world.state, 'shop').get('fast'), 256);
  });

test('a project needs a grant for a named pool, and loses it with the pool', async () => {
  const { world, run, must, set, project } = await withPools(1024);
  assert.match(await run(move('a', 'bulk')), /may not use storage pool bulk/);
  for (const request of [
    move('a', 'bulk'),
    { OP_ID: 'OP_POOL_DRAIN', pool_name: 'fast', target_pool: 'bulk' },
  ])
    assert.match(await run({ ...request, dry_run: true }), /may not use storage pool bulk/);
  await set({ revoke_pools: ['fast'], pools: { bulk: null } });
  assert.match(await run(grow('c')), /may not use storage pool fast/);
  await must(move('c', 'default-shared-dir'));
  world.apply({ type: 'pool-remove', time: 1, name: 'bulk' });
  assert.equal(project().pools, undefined);
});

test('the quota of a default pool also limits a conversion', async () => {
  const { run, set } = await withPools(128);
  await set({ pools: { 'default-dir': 0 } });
  assert.match(await run(modify('a', { disk_template: 'file' })), /quota of disk space in pool default-dir/);
});

test('a member can name only granted pools, and never a pool in Ceph', async () => {
  const { world, project } = await withPools(128);
  const submit = (input: OpInput) =>
    confine(opcodes.get(input.OP_ID)!, { state: world.state, project: project(), op: input });
  const creation = (pool: string, disk_template = 'sharedfile') =>
    op('INSTANCE_CREATE', 'd', { disk_template, disks: [{ size: 1, pool }] });
  const clone = (fast: string) => op('INSTANCE_CLONE', 'c', { new_name: 'd', pool_map: { fast } });
  for (const request of [creation, clone, (pool: string) => move('a', pool)]) {
    submit(request('fast'));
    assert.throws(() => submit(request('bulk')), /your project has no storage pool/);
  }
  assert.throws(() => submit(creation('fast', 'rbd')), /choose a disk template/);
});
