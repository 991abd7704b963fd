/**
 * Tests the planned shutdown of a host: which instances move away under each policy, and which are stopped
 * and wait for the host. Leader failures are tested in ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HaParams } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const home = node_uuid(1);

interface Scene {
  readonly ha?: Partial<HaParams>;
  readonly op?: object;
  readonly hooks?: Hooks;
  readonly prepare?: (world: FakeWorld) => void;
}

/**
 * Shuts down n1 with three instances: `web` can be migrated, `fixed` cannot, and `local` has its disk on the
 * host.
 */
async function goDown({ ha = {}, op = {}, hooks = {}, prepare }: Scene) {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { ha } });
  world.addInstance('web');
  world.addInstance('fixed', { hypervisor: 'lxc' });
  world.addInstance('local', { template: 'file' });
  prepare?.(world);
  const engine = lead(world, 1, hooks);
  const [job] = world.submit([{ OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1', shutdown_timeout: 1, ...op }]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const instances = world.state.list('instances');
  const { status, ops } = world.job(job!);
  return {
    world,
    status,
    result: ops[0]!.result,
    log: ops[0]!.log.map(([, , , text]) => String(text)).join('\n'),
    left: instances.flatMap(({ name, owner }) => (owner.node === home ? [] : [name])).sort(),
    runs: [...world.nodes].flatMap(([, node]) => [...node.guests.keys()]).sort(),
    all_up: instances.every(({ admin_state }) => admin_state === 'up'),
    all_remembered: instances.every((one) => one.home === home),
  };
}

const policies = [
  ['migrate', ['web']],
  ['failover', ['fixed', 'web']],
  ['stop', []],
] as const;
for (const [host_shutdown, left] of policies)
  test(`${host_shutdown}: [${left}] leave, the others are stopped; all are still to run, and know where`, async () => {
    const after = await goDown({ ha: { host_shutdown } });
    assert.equal(after.status, 'success');
    assert.deepEqual(after.left, left);
    assert.deepEqual(after.runs, left);
    assert.ok(after.all_up && after.all_remembered);
    assert.deepEqual(after.result, { moved: left.length, stopped: 3 - left.length });
    const { drained, returns } = after.world.state.get('nodes', home)!;
    assert.deepEqual([drained, returns], [true, 'undrained']);
  });

test('when the time is up nothing more leaves, and what is left is stopped', async () => {
  const after = await goDown({ op: { time_limit: 0 } });
  assert.deepEqual([after.left, after.runs], [[], []]);
  assert.match(after.log, /timed out; 2 instances not moved/);
});

test('one that is still leaving when the time is up stays, and is stopped like the others', async () => {
  let of: FakeWorld | undefined;
  const after = await goDown({
    op: { time_limit: 5 },
    prepare: (world) => {
      of = world;
    },
    hooks: {
      async call({ verb }) {
        // The migration hangs until its job is canceled.
        while (verb === 'instance.send' && !of!.state.list('jobs').some((job) => job.cancel_requested))
          await new Promise((resolve) => setImmediate(resolve));
      },
    },
  });
  assert.equal(after.status, 'success');
  assert.deepEqual([after.left, after.runs], [[], []]);
  assert.match(after.log, /instance web was not moved \(job \d+\): it was canceled/);
  assert.ok(after.all_up && after.all_remembered);
});

test('a wall clock that goes back by years does not extend the time limit', async () => {
  let of: FakeWorld | undefined;
  const after = await goDown({
    op: { time_limit: 5 },
    prepare: (world) => {
      of = world;
      const { ports } = world;
      const isDrained = (): boolean => world.state.get('nodes', home)!.drained;
      Object.assign(world, {
        ports: (hooks: Hooks) => ({ ...ports(hooks), wall_s: () => (isDrained() ? 1e6 : 1e9) }),
      });
    },
    hooks: {
      async call({ verb }) {
        while (verb === 'instance.send' && !of!.state.list('jobs').some((job) => job.cancel_requested))
          await new Promise((resolve) => setImmediate(resolve));
      },
    },
  });
  assert.deepEqual([after.status, after.runs], ['success', []]);
});

test('one that fails to leave is stopped, and holds up nobody', async () => {
  const after = await goDown({
    ha: { host_shutdown: 'failover' },
    hooks: {
      call: ({ verb }) => {
        if (verb === 'instance.receive') throw new NodeCallError('failed', 'no bridge');
      },
    },
  });
  assert.equal(after.status, 'success');
  assert.deepEqual(after.left, ['fixed']);
  assert.match(after.log, /instance web was not moved \(job \d+\): .*no bridge/);
});

test('with another host that goes down nothing is carried around', async () => {
  const after = await goDown({
    prepare: (world) =>
      world.apply({
        type: 'node-set',
        time: 1,
        uuid: node_uuid(2),
        changes: { drained: true, returns: 'undrained' },
      }),
  });
  assert.deepEqual([after.left, after.runs], [[], []]);
});

test('a node that was drained before is to stay so', async () => {
  const after = await goDown({
    prepare: (world) => world.apply({ type: 'node-set', time: 1, uuid: home, changes: { drained: true } }),
  });
  assert.equal(after.world.state.get('nodes', home)!.returns, 'drained');
});

test('the job says why each guest stays', async () => {
  const { log } = await goDown({ prepare: (world) => void world.addInstance('off', { up: false }) });
  assert.match(log, /instance local cannot leave: /);
  assert.match(log, /instance fixed cannot leave: it cannot be live-migrated, and host_shutdown=migrate/);
  assert.doesNotMatch(log, /instance (off|web) cannot leave/);
});
