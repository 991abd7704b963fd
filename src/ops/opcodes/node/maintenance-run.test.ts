/**
 * Tests the maintenance job: the order of the hosts, waiting for an operator after a failure, pausing and
 * cancellation. Leader failures are tested in ../../engine/resume.test.ts.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { holdJob } from '../../maintenance/hold.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const hold = (world: FakeWorld, job: number) => world.job(job).hold;
const run = (extra: Partial<OpInput> = {}): OpInput => ({ OP_ID: 'OP_MAINTENANCE_RUN', ...extra });
const guests = (world: FakeWorld) => [...world.nodes].map(([, node]) => [...node.guests.keys()].sort());
const release = (world: FakeWorld, job: number) => world.apply({ type: 'job-hold', time: 9, job, why: null });

function begin(extra: Partial<OpInput> = {}, hooks: Hooks = {}, prepare?: (world: FakeWorld) => void) {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'sharedfile' });
  prepare?.(world);
  const engine = lead(world, 1, hooks);
  const [job] = world.submit([run(extra)]);
  return { world, engine, job: job! };
}

test('every node is rebooted, one after the other, and what ran is where it was', async () => {
  const { world, engine, job } = begin();
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops[0]!.result));
  const reboots = world.calls.filter(({ verb }) => verb === 'node.reboot').map(({ node }) => node);
  assert.deepEqual(reboots, [node_uuid(1), node_uuid(2), node_uuid(3)]);
  assert.deepEqual(guests(world), [['web'], [], []]);
  const sent = world.calls.findIndex(({ verb }) => verb === 'instance.send');
  const reboot = world.calls.findIndex(({ verb }) => verb === 'node.reboot');
  assert.ok(sent >= 0 && sent < reboot, 'the instance had left before its node went down');
  const restarting = world.calls.filter(({ verb }) => verb === 'instance.stop' || verb === 'instance.start');
  assert.deepEqual(restarting, [], 'it ran on all the time');
  assert.ok(world.state.list('nodes').every((node) => !node.drained && node.boot === 2));
  engine.stop();
});

test('a step that fails has it wait for a person, and is tried again when let go', async () => {
  let broken = true;
  const { world, engine, job } = begin(
    { nodes: ['n1'] },
    {
      call: ({ verb }) => {
        if (verb === 'instance.receive' && broken) throw new NodeCallError('failed', 'no room in the cellar');
      },
    },
  );
  await settle(world, () => hold(world, job) !== undefined);
  assert.match(
    hold(world, job)!,
    /migrate of instance web from n1 to n2 failed \(job \d+\): .*no room in the cellar/,
  );
  assert.ok(!world.calls.some(({ verb }) => verb === 'node.reboot'));
  broken = false;
  release(world, job);
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops[0]!.result));
  assert.equal(hold(world, job), undefined);
  assert.deepEqual(guests(world), [['web'], [], []]);
  engine.stop();
});

test('held, it goes no further until it is let go', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] });
  world.apply({ type: 'job-hold', time: 2, job, why: 'lunch' });
  let passed = 0;
  await settle(world, () => ++passed > 400);
  assert.ok(!world.calls.some(({ verb }) => verb === 'instance.send' || verb === 'node.reboot'));
  release(world, job);
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  engine.stop();
});

test('a node that does not come back is a reason to wait', async () => {
  const { world, engine, job } = begin({ reboot_timeout: 60 }, {}, (w) => w.stuck.add(node_uuid(1)));
  await settle(world, () => hold(world, job) !== undefined);
  assert.equal(hold(world, job), 'n1 did not come back within 60 s');
  assert.equal(world.calls.filter(({ verb }) => verb === 'node.reboot').length, 1);
  world.stuck.delete(node_uuid(1));
  world.apply({ type: 'node-boot', time: 9, uuid: node_uuid(1), boot: 2 });
  release(world, job);
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  engine.stop();
});

test('a hold that is replayed keeps its recorded reason, however this release would word it', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] }, {}, (w) => w.silent.add(node_uuid(3)));
  await settle(world, () => hold(world, job) !== undefined);
  engine.stop();
  const step = world.state.list('steps').find(({ name }) => name.startsWith('hold-'))!;
  const committed: unknown[] = [];
  const ctx = {
    job,
    op: 0,
    state: world.state,
    wall: () => 9,
    log: async () => null,
    until: async () => true,
    commit: async (_name: string, commands: readonly unknown[]) => committed.push(...commands),
  };
  await holdJob(ctx as unknown as RunContext, step.name.replace('hold-', ''), 'another wording');
  assert.deepEqual(committed, [{ type: 'job-hold', time: 9, job, why: hold(world, job) }]);
});

test('it does not begin while a node is not well', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] }, {}, (w) => w.silent.add(node_uuid(3)));
  await settle(world, () => hold(world, job) !== undefined);
  assert.equal(hold(world, job), 'node n3 is unreachable');
  assert.ok(!world.state.get('nodes', node_uuid(1))!.drained);
  engine.stop();
});

test('canceled while it waits before the reboot, it puts back what it changed', async () => {
  const { world, engine, job } = begin(
    { nodes: ['n1'] },
    { call: ({ verb }) => void (verb === 'node.reboot' && assert.fail('rebooted all the same')) },
    (w) => w.addInstance('db', { template: 'file' }),
  );
  await settle(world, () => guests(world)[1]!.length === 1);
  world.apply({ type: 'job-cancel', time: 3, job });
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'canceled');
  assert.deepEqual(guests(world), [['db', 'web'], [], []]);
  assert.equal(world.state.get('nodes', node_uuid(1))!.drained, false);
  engine.stop();
});

test('a node that was drained before stays drained', async () => {
  const { world, engine, job } = begin({ nodes: ['n3'] }, {}, (w) =>
    w.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { drained: true } }),
  );
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  const { boot, drained } = world.state.get('nodes', node_uuid(3))!;
  assert.deepEqual([boot, drained], [2, true]);
  engine.stop();
});

test('a second one is refused', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] });
  const [second] = world.submit([run({ nodes: ['n2'] })]);
  await settle(world, () => ended(world, second!));
  assert.match(
    JSON.stringify(world.job(second!).ops[0]!.result),
    new RegExp(`job ${job} is already running a maintenance`),
  );
  await settle(world, () => ended(world, job));
  engine.stop();
});

test('with one job at a time its own jobs run all the same', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] }, {}, (w) =>
    w.apply({ type: 'cluster-set', time: 1, changes: { max_running_jobs: 1 } }),
  );
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  engine.stop();
});

test('by an out-of-band program another node is asked', async () => {
  const changes = { ndparams: { oob_program: '/usr/local/bin/ipmi' } };
  const { world, engine, job } = begin({ nodes: ['n1'], reboot_by: 'oob' }, {}, (w) =>
    w.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes }),
  );
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  const call = world.calls.find(({ verb }) => verb === 'node.oob')!;
  assert.notEqual(call.node, node_uuid(1));
  assert.deepEqual(call.args, {
    program: '/usr/local/bin/ipmi',
    command: 'power-cycle',
    node: node_uuid(1),
    boot: 1,
    timeout_ms: 60_000,
  });
  engine.stop();
});

/** Hooks that make every start and every incoming migration on the second node fail. */
const nothingRunsThere: Hooks = {
  call: ({ verb, node }) => {
    if (['instance.start', 'instance.arrive'].includes(verb) && node === node_uuid(2))
      throw new NodeCallError('failed', 'no room');
  },
};
const children = (world: FakeWorld, id: string) =>
  world.state.list('jobs').filter(({ ops }) => ops[0]!.input.OP_ID === id);

test('what cannot be migrated fails over, and back', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'], shutdown_timeout: 7 }, {}, (w) => {
    w.addInstance('fixed', { hypervisor: 'lxc' });
  });
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops[0]!.result));
  assert.deepEqual(guests(world), [['fixed', 'web'], [], []]);
  const failovers = children(world, 'OP_INSTANCE_FAILOVER').map(({ ops }) => ops[0]!.input);
  assert.deepEqual(
    failovers.map((op) => [op['instance_name'], op['shutdown_timeout']]),
    [
      ['fixed', 7],
      ['fixed', 7],
    ],
  );
  assert.ok(
    children(world, 'OP_INSTANCE_MIGRATE').every(({ ops }) => ops[0]!.input['allow_failover'] === true),
  );
  engine.stop();
});

for (const hypervisor of ['fake', 'lxc'] as const) {
  test(`canceled when a move under ${hypervisor} has failed half-way, the instance runs where it ran`, async () => {
    const { world, engine, job } = begin({ nodes: ['n1'] }, nothingRunsThere, (w) => {
      w.addInstance('db', { hypervisor });
    });
    await settle(world, () => hold(world, job) !== undefined);
    world.apply({ type: 'job-cancel', time: 3, job });
    await settle(world, () => ended(world, job));
    assert.equal(world.job(job).status, 'canceled');
    assert.deepEqual(guests(world), [['db', 'web'], [], []]);
    engine.stop();
  });
}

test('let go on after a migration that has failed half-way, it starts the instance where it belongs by now', async () => {
  let broken = true;
  const { world, engine, job } = begin(
    { nodes: ['n1'] },
    { call: (call, count) => (broken ? nothingRunsThere.call!(call, count) : undefined) },
  );
  await settle(world, () => hold(world, job) !== undefined);
  assert.equal(world.state.list('instances')[0]!.owner.node, node_uuid(2));
  broken = false;
  release(world, job);
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops[0]!.result));
  assert.equal(children(world, 'OP_INSTANCE_STARTUP').length, 1);
  assert.deepEqual(guests(world), [['web'], [], []]);
  engine.stop();
});

test('what its owner has stopped is let be', async () => {
  const { world, engine, job } = begin({ nodes: ['n1'] }, {}, (w) => {
    w.addInstance('db', { template: 'file' });
  });
  world.apply({ type: 'job-hold', time: 2, job, why: 'first' });
  await settle(
    world,
    () => world.state.get('nodes', node_uuid(1))!.drained || hold(world, job) !== undefined,
  );
  const [stopped] = world.submit([{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'db' }]);
  await settle(world, () => ended(world, stopped!));
  release(world, job);
  await settle(world, () => ended(world, job));
  assert.equal(world.job(job).status, 'success');
  assert.deepEqual(guests(world), [['web'], [], []]);
  engine.stop();
});

test('no node is drained if one of them could not be rebooted', async () => {
  const world = createFakeWorld();
  const { live } = world.ports();
  lead(world, 1, {
    live: (uuid) => ({ ...live(uuid)!, ...(uuid === node_uuid(3) && { no_reboot_program: '/etc/reboot' }) }),
  });
  assert.match(String(await runOp(world, run())), /^node n3 has no executable \/etc\/reboot; create it/);
  assert.match(String(await runOp(world, run({ reboot_by: 'oob' }))), /^node n1 has no out-of-band script/);
  assert.equal(world.state.count('jobs'), 2);
});
