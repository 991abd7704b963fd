import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opcodes } from '../opcodes/registry.ts';
import { backup_scenarios } from '../testing/backup-scenarios.ts';
import { burnin_scenarios } from '../testing/burnin-scenarios.ts';
import { cluster_scenarios } from '../testing/cluster-scenarios.ts';
import { config_scenarios } from '../testing/config-scenarios.ts';
import { device_scenarios } from '../testing/device-scenarios.ts';
import { disk_scenarios } from '../testing/disk-scenarios.ts';
import { drbd_scenarios } from '../testing/drbd-scenarios.ts';
import { export_scenarios } from '../testing/export-scenarios.ts';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
  type ProposalFate,
} from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { instance_scenarios } from '../testing/instance-scenarios.ts';
import { move_scenarios } from '../testing/move-scenarios.ts';
import { node_scenarios } from '../testing/node-scenarios.ts';
import { pool_scenarios } from '../testing/pool-scenarios.ts';
import { project_scenarios } from '../testing/project-scenarios.ts';
import { role_scenarios } from '../testing/role-scenarios.ts';
import { create, loseNode1, runsOn, type Scenario, web } from '../testing/scenario.ts';
import { schedule_scenarios } from '../testing/schedule-scenarios.ts';
import { snapshot_scenarios } from '../testing/snapshot-scenarios.ts';
import { standby_scenarios } from '../testing/standby-scenarios.ts';
import { takeover_scenarios } from '../testing/takeover-scenarios.ts';
import { type JobEngine, NodeCallError } from '../types.ts';

/** One representative job of every opcode that does anything. */
const scenarios: readonly Scenario[] = [
  ...backup_scenarios,
  ...schedule_scenarios,
  ...drbd_scenarios,
  ...takeover_scenarios,
  ...snapshot_scenarios,
  ...standby_scenarios,
  ...role_scenarios,
  ...instance_scenarios,
  ...export_scenarios,
  ...disk_scenarios,
  ...move_scenarios,
  ...node_scenarios,
  ...cluster_scenarios,
  ...config_scenarios,
  ...pool_scenarios,
  ...device_scenarios,
  ...project_scenarios,
  ...burnin_scenarios,
];

function setUp(scenario: Scenario): FakeWorld {
  const world = createFakeWorld(scenario.nodes ?? 3);
  scenario.prepare?.(world);
  return world;
}

/** Returns whether all jobs have ended, including those that the scenario's job has submitted. */
const allEnded = (world: FakeWorld): boolean =>
  world.state.list('jobs').every(({ end_timestamp }) => end_timestamp !== null);

function assertOutcome(world: FakeWorld, scenario: Scenario, id: number, context: string): void {
  if (scenario.ends_cluster) {
    assert.equal(world.state.count('cluster'), 0, context);
    return;
  }
  const job = world.job(id);
  assert.equal(job.status, 'success', `${context}: ${JSON.stringify(job.ops[0]!.result)}`);
  scenario.check(world);
  assert.deepEqual(leftovers(world), [], context);
}

/**
 * Runs the scenario without faults, and counts the proposals and node calls at which a fault can be injected.
 */
async function countPoints(scenario: Scenario): Promise<{ proposals: number; calls: number }> {
  const world = setUp(scenario);
  const engine = lead(world, 1);
  const [id] = world.submit([scenario.op]);
  await settle(world, () => allEnded(world));
  assertOutcome(world, scenario, id!, `${scenario.name}, no fault`);
  engine.stop();
  return { proposals: world.proposals.length, calls: world.calls.length };
}

for (const scenario of scenarios) {
  test(`${scenario.name}: the job survives the death of the leader at every point`, async () => {
    const points = await countPoints(scenario);
    for (let at = 0; at < points.proposals; at++) {
      for (const fate of ['lose', 'apply-then-lose'] satisfies ProposalFate[]) {
        const context = `${scenario.name}, ${fate} at proposal ${at}`;
        const world = setUp(scenario);
        let dead = false;
        const first = lead(world, 1, {
          proposal: (_command, count) => {
            if (dead) assert.fail(`${context}: a proposal left after the end of the term`);
            if (count < at) return 'apply';
            dead = true;
            return fate;
          },
        });
        const [id] = world.submit([scenario.op]);
        await settle(world, () => dead || allEnded(world));
        first.stop();
        const second = lead(world, 2);
        await settle(world, () => allEnded(world));
        assertOutcome(world, scenario, id!, context);
        second.stop();
      }
    }
    for (let at = 0; at < points.calls; at++) {
      const context = `${scenario.name}, leader dies in call ${at}`;
      const world = setUp(scenario);
      let dead = false;
      let first: JobEngine | null = null;
      first = lead(world, 1, {
        proposal: () => (dead ? assert.fail(`${context}: a proposal left after stop()`) : 'apply'),
        call: (_call, count) => {
          if (count !== at) return;
          dead = true;
          first!.stop();
        },
      });
      const [id] = world.submit([scenario.op]);
      await settle(world, () => dead);
      const second = lead(world, 2);
      await settle(world, () => allEnded(world));
      assertOutcome(world, scenario, id!, context);
      second.stop();
    }
  });

  test(`${scenario.name}: cancellation at every point leaves all or nothing`, async () => {
    const points = await countPoints(scenario);
    for (let at = 0; at < points.proposals; at++) {
      const context = `${scenario.name}, canceled after proposal ${at}`;
      const world = setUp(scenario);
      let id = 0;
      const engine = lead(world, 1, {
        proposal: (_command, count) => {
          if (count === at && id > 0 && !ended(world, id))
            world.apply({ type: 'job-cancel', time: 2, job: id });
          return 'apply';
        },
      });
      id = world.submit([scenario.op])[0]!;
      await settle(world, () => allEnded(world));
      if (scenario.ends_cluster && world.state.count('cluster') === 0) continue;
      const job = world.job(id);
      assert.ok(
        job.status === 'success' || job.status === 'canceled',
        `${context}: ${job.status} ${JSON.stringify(job.ops[0]!.result)}`,
      );
      if (job.status === 'success') scenario.check(world);
      if (job.status === 'success' || !scenario.mends) assert.deepEqual(leftovers(world), [], context);
      engine.stop();
    }
  });
}

/** These opcodes are refused with any parameters. */
const always_refused = new Set(['OP_NODE_ADD']);

test('every opcode that can run has a scenario', () => {
  const covered = new Set(scenarios.map((scenario) => scenario.op.OP_ID));
  const missing = [...opcodes.keys()].filter((id) => !covered.has(id) && !always_refused.has(id));
  assert.deepEqual(missing, []);
});

test('a create that fails at any step is undone, also by a leader that takes over in the undo', async () => {
  const points = await countPoints(scenarios.find(({ op }) => op === create)!);
  for (let at = 0; at < points.calls; at++) {
    const failing: Hooks['call'] = (call) => {
      if (!call.key.undo && call.key.step === failing_step)
        throw new NodeCallError('failed', 'no space left');
    };
    let failing_step = -1;
    const probe = createFakeWorld();
    let seen = 0;
    const first_probe = lead(probe, 1, {
      call: (call) => {
        if (seen++ === at) failing_step = call.key.step;
      },
    });
    const [probed] = probe.submit([create]);
    await settle(probe, () => ended(probe, probed!));
    first_probe.stop();

    const whole = createFakeWorld();
    const engine = lead(whole, 1, { call: failing });
    const [id] = whole.submit([create]);
    await settle(whole, () => ended(whole, id!));
    engine.stop();
    assert.equal(whole.job(id!).status, 'error');
    assert.match(JSON.stringify(whole.job(id!).ops[0]!.result), /no space left/);
    assert.deepEqual(leftovers(whole), [], `failed at call ${at}`);
    assert.equal(whole.state.count('instances'), 0);

    const total = whole.proposals.length;
    for (let cut = 0; cut < total; cut++) {
      const world = createFakeWorld();
      let dead = false;
      const first = lead(world, 1, {
        call: failing,
        proposal: (_command, count) => {
          if (count < cut) return 'apply';
          dead = true;
          return 'lose';
        },
      });
      const [cut_id] = world.submit([create]);
      await settle(world, () => dead || ended(world, cut_id!));
      first.stop();
      const second = lead(world, 2, { call: failing });
      await settle(world, () => ended(world, cut_id!));
      second.stop();
      assert.equal(world.job(cut_id!).status, 'error', `failed at call ${at}, cut at ${cut}`);
      assert.match(JSON.stringify(world.job(cut_id!).ops[0]!.result), /no space left/);
      assert.deepEqual(leftovers(world), [], `failed at call ${at}, cut at ${cut}`);
      assert.equal(world.state.count('instances'), 0);
    }
  }
});

test("a new leader does not use its predecessor's evidence if the node has returned", async () => {
  const world = createFakeWorld();
  loseNode1(world);
  let dead = false;
  const first = lead(world, 1, {
    proposal: (command) => {
      if (command.type !== 'step-end' || command.begin?.name !== 'owner') return 'apply';
      assert.equal(world.barred.get(node_uuid(1)), 1, 'barred before the proposal');
      dead = true;
      return 'lose';
    },
  });
  const [id] = world.submit([{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'web' }]);
  await settle(world, () => dead);
  first.stop();
  assert.equal(world.barred.get(node_uuid(1)), 1, 'the bar outlives a proposal of unknown outcome');
  // The node turns out to be alive, and its guest is still running.
  world.evidence.delete(node_uuid(1));
  world.nodes.get(node_uuid(1))!.guests.set('web', 1);
  const second = lead(world, 2);
  await settle(world, () => ended(world, id!));
  second.stop();
  assert.equal(world.job(id!).status, 'error');
  assert.deepEqual(runsOn(world), [node_uuid(1)]);
  assert.equal(web(world)?.owner.epoch, 1);
  assert.equal(world.barred.size, 0);
});

test('a lost node is barred from leases only while the end of its step is committed', async () => {
  const world = createFakeWorld();
  loseNode1(world);
  const barred: unknown[] = [];
  const engine = lead(world, 1, {
    proposal: (command) => {
      if (command.type === 'step-end' && command.status === 'node-lost')
        barred.push(world.barred.get(node_uuid(1)));
      return 'apply';
    },
  });
  const [id] = world.submit([{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' }]);
  await settle(world, () => ended(world, id!));
  assert.deepEqual([barred, world.barred.size], [[1], 0]);
  engine.stop();
});
