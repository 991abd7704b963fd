/** Tests creating many instances at once, moving an instance to another group, and re-creating disks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createJobEngine } from '../../engine/engine.ts';
import { createFakeWorld, type FakeWorld, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { opcodes } from '../registry.ts';

const one: Omit<OpInput, 'OP_ID'> = {
  instance_name: 'web',
  disk_template: 'diskless',
  disks: [],
  nics: [],
  no_install: true,
};

/** Each node has enough memory for only one such instance. */
const large = (instance_name: string) => ({ ...one, instance_name, beparams: { memory: 3_000 } });

function led(...instances: readonly Parameters<FakeWorld['addInstance']>[]): FakeWorld {
  const world = createFakeWorld();
  for (const [name, options] of instances) world.addInstance(name, options);
  lead(world, 1);
  return world;
}

test('of many instances none is made if one cannot be read, is there, or fits nowhere beside the others', async () => {
  const world = led(['db', {}]);
  const make = (...instances: unknown[]) => runOp(world, { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances });
  for (const [instances, why] of [
    [[one, { ...one, instance_name: 'x', color: 'red' }], /instance 1: .*unknown parameter "color"/],
    [[one, one], /web is listed twice/],
    [[one, { ...one, instance_name: 'db' }], /instance db already exists/],
    [[one, { ...one, OP_ID: 'OP_TEST_DELAY' }], /instance 1: OP_ID is "OP_TEST_DELAY"/],
    [[one, { ...one, instance_name: 'x', pnode: 'n1' }], /x has a pnode but web does not/],
    [[{ ...one, iallocator: 'hail' }], /instance 0: iallocator must be set for the whole request/],
    [['a', 'b', 'c', 'd'].map(large), /instance d: no suitable node/],
    [[], /expected at least one/],
  ] as const)
    assert.match(String(await make(...instances)), why);
  assert.equal(world.state.count('instances'), 1);
  assert.equal(world.state.count('jobs'), 8, 'and no job was made');
});

test('one of many that its group has no room for is left out, and a dry run says the same', async () => {
  const world = led();
  const instances = ['a', 'b', 'c', 'd'].map((name) => ({ ...large(name), group_name: 'default' }));
  const op = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances };
  const answer = { allocatable: ['a', 'b', 'c'], failed: ['d'] };
  assert.deepEqual(await runOp(world, { ...op, dry_run: true }), { ...answer, jobs: [] });
  const jobs = [3, 4, 5];
  assert.deepEqual(await runOp(world, op), { ...answer, jobs: jobs.map((job) => [true, job]) });
  assert.match(String(world.job(2).ops[0]!.log), /instance d: no suitable node/);
  await settle(world, () => jobs.every((job) => ended(world, job)));
  assert.deepEqual(jobs.map((job) => world.job(job).ops[0]!.input['pnode']).sort(), ['n1', 'n2', 'n3']);
  assert.equal(world.state.count('instances'), 3);
});

test('a mirrored one of many is given both its nodes', async () => {
  const world = led();
  const instances = [{ ...one, disk_template: 'mirror', disks: [{ size: 1_024 }], wait_for_sync: false }];
  await runOp(world, { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances });
  await settle(world, () => ended(world, 2));
  assert.equal(world.job(2).status, 'success');
});

test('many that are placed again, since their plan did not reach the log, are not in their own way', async () => {
  const world = createFakeWorld();
  const ports = world.ports();
  let plans = 0;
  const propose: typeof ports.propose = (command) =>
    command.type === 'step-end' && plans++ === 0
      ? Promise.reject(new Error('slow disk'))
      : ports.propose(command);
  const engine = createJobEngine({ ...ports, propose }, opcodes);
  world.onApplied(() => engine.wake());
  engine.start(1);
  const op = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: ['a', 'b'].map(large), dry_run: true };
  assert.deepEqual(await runOp(world, op), { jobs: [], allocatable: ['a', 'b'], failed: [] });
  assert.equal(plans, 2);
});

test('into another group each goes as it can: one that is down with its own disks is moved', async () => {
  const world = led(['web', { template: 'file', up: false }], ['db', {}], ['both', { template: 'mirror' }]);
  const change = (instance_name: string, target_groups: readonly string[] | null = null) =>
    runOp(world, { OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name, target_groups });
  assert.match(String(await change('web')), /default is the only node group/);
  const { serial_no: _serial, ctime: _born, mtime: _changed, ...group } = world.state.list('groups')[0]!;
  world.apply({ type: 'group-add', time: 1, group: { ...group, uuid: 'group-2', name: 'other' } });
  assert.match(String(await change('web', ['other'])), /no suitable node/);
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { group: 'group-2' } });
  assert.match(String(await change('web', ['default'])), /already in group default/);
  assert.match(String(await change('both')), /no suitable node/, 'one node is no place for two copies');
  for (const [name, OP_ID] of [
    ['web', 'OP_INSTANCE_MOVE'],
    ['db', 'OP_INSTANCE_MIGRATE'],
  ] as const) {
    const { jobs } = (await change(name)) as { readonly jobs: readonly (readonly [true, number])[] };
    const job = jobs[0]![1];
    await settle(world, () => ended(world, job));
    assert.deepEqual([world.job(job).ops[0]!.input.OP_ID, world.job(job).status], [OP_ID, 'success']);
    assert.equal(world.state.get('instances', `inst-${name}`)!.owner.node, node_uuid(3));
  }
  assert.deepEqual(leftovers(world), []);
});

test('mirrored disks go to another group one copy after the other', async () => {
  const world = createFakeWorld(4);
  world.addInstance('web', { template: 'mirror' });
  world.addInstance('off', { template: 'mirror', up: false });
  lead(world, 1);
  const { serial_no: _serial, ctime: _born, mtime: _changed, ...group } = world.state.list('groups')[0]!;
  world.apply({ type: 'group-add', time: 1, group: { ...group, uuid: 'group-2', name: 'other' } });
  for (const node of [3, 4])
    world.apply({ type: 'node-set', time: 1, uuid: node_uuid(node), changes: { group: 'group-2' } });
  const change = (instance_name: string) =>
    runOp(world, { OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name });
  await runOp(world, { OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name: 'off' });
  assert.match(String(await change('off')), /do not sync because its disks are activated/);
  const { jobs } = (await change('web')) as { readonly jobs: readonly (readonly [true, number])[] };
  const job = jobs[0]![1];
  const disk = () => world.state.get('disks', 'disk-web')!.mirror!;
  // After the first opcode, report the new replica as in sync, as its host would when the copy is complete.
  await settle(world, () => world.job(job).ops[0]!.status === 'success');
  assert.deepEqual(disk().in_sync, [node_uuid(1)]);
  const { epoch: if_disk_epoch } = disk();
  world.apply({
    type: 'mirror-in-sync',
    time: 1,
    uuid: 'inst-web',
    if_epoch: 1,
    disk: 'disk-web',
    if_disk_epoch,
  });
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops));
  assert.deepEqual([...disk().nodes].sort(), [node_uuid(3), node_uuid(4)]);
  assert.ok(disk().nodes.includes(world.state.get('instances', 'inst-web')!.owner.node));
});

test('out of a group goes what can, by failover if that is asked for; the job fails for the rest', async () => {
  const world = led(['both', { template: 'mirror' }], ['web', {}]);
  const evacuate = async () =>
    String(await runOp(world, { OP_ID: 'OP_GROUP_EVACUATE', group_name: 'default', force_failover: true }));
  assert.match(await evacuate(), /default is the only node group/);
  await runOp(world, { OP_ID: 'OP_GROUP_ADD', group_name: 'other' });
  await runOp(world, { OP_ID: 'OP_GROUP_ASSIGN_NODES', group_name: 'other', nodes: ['n3'] });
  assert.match(await evacuate(), /1 of 2 instances could not be moved out of group default/);
  assert.match(JSON.stringify(world.job(4).ops[0]!.log), /instance both: no suitable node/);
  assert.equal(world.job(5).ops[0]!.input.OP_ID, 'OP_INSTANCE_FAILOVER');
  assert.equal(world.state.get('instances', 'inst-web')!.owner.node, node_uuid(3));
});

test('reservations leave a group, too, and a second copy that stays is a failure', async () => {
  const world = createFakeWorld(4);
  world.addInstance('split', { template: 'mirror' });
  lead(world, 1);
  const run = async (OP_ID: string, more: object) => JSON.stringify(await runOp(world, { OP_ID, ...more }));
  const reserved = { ...one, mode: 'create', forthcoming: true, pnode: 'n2' };
  await run('OP_INSTANCE_CREATE', reserved);
  const mirrored = { disk_template: 'mirror', disks: [{ size: 1_024 }], snode: 'n3' };
  await run('OP_INSTANCE_CREATE', { ...reserved, ...mirrored, instance_name: 'both' });
  await run('OP_GROUP_ADD', { group_name: 'old', ipolicy: {} });
  await run('OP_GROUP_ASSIGN_NODES', { group_name: 'old', nodes: ['n2', 'n3'], force: true });
  assert.match(await run('OP_GROUP_EVACUATE', { group_name: 'old' }), /1 of 3 instances could not be moved/);
  assert.match(
    JSON.stringify(world.job(5).ops[0]!.log),
    /instance split: its secondary replica is still on node n2/,
  );
  const held = (node: number) => [
    ...world.state.find('instances', `owner ${node_uuid(node)}`).map(({ name }) => name),
    ...world.state.find('disks', `copy ${node_uuid(node)}`).map(({ uuid }) => uuid),
  ];
  assert.deepEqual([held(2), held(3)], [['disk-split'], []]);
});

test('a disk that is there is never made anew', async () => {
  const world = led(['web', { template: 'file', up: false }], ['both', { template: 'mirror', up: false }]);
  const recreate = (more: Record<string, unknown> = {}) =>
    runOp(world, { OP_ID: 'OP_INSTANCE_RECREATE_DISKS', instance_name: 'web', ...more });
  assert.match(String(await recreate()), /web has no missing disks/);
  assert.match(
    String(await recreate({ disks: [0] })),
    /disk 0 of instance web still exists .*only missing disks/,
  );
  assert.match(String(await recreate({ disks: [[1, {}]] })), /no disk 1: it has 1/);
  assert.match(String(await recreate({ disks: [[0, { size: 9 }]] })), /size and mode cannot be changed/);
  assert.match(String(await recreate({ instance_name: 'both' })), /replace-disks/);
  assert.match(String(await recreate({ nodes: ['n2'] })), /on node n1, and they may still be recoverable/);
  assert.match(String(await recreate({ nodes: ['n2'], disks: [0] })), /single disks cannot be selected/);
  assert.equal(world.calls.filter(({ verb }) => verb === 'disk.create').length, 0);
});
