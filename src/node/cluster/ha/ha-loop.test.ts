import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { jobKey } from '../../../config/keys.ts';
import { createState } from '../../../config/store/state.ts';
import {
  accept,
  init,
  instanceAdd,
  nodeJoin,
  stateWith,
  three_nodes,
  tokenAdd,
} from '../../../config/testing/fixtures.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { CommandRefused } from '../leader/command-refused.ts';
import { proposeWithBar } from './await-outcome.ts';
import { createHaLoop } from './ha-loop.ts';
import type { HeardNode } from './ha-types.ts';
import { stable_ms } from './repair/attempts.ts';

const lost: Command = {
  type: 'node-health',
  time: 1,
  uuid: 'n1',
  health: 'lost',
  reason: 'silent',
  if_boot: 1,
};
const unknown = () => Object.assign(new Error('slow disk'), { code: 'timeout', outcome: 'unknown' });

function createBar(answers: (() => Promise<unknown>)[]) {
  const env = createTestEnv();
  const proposed: string[] = [];
  const rig = { env, proposed, barred: true, stopped: false };
  const deps = {
    after: env.after,
    stopped: () => rig.stopped,
    propose: async (command: Command) => {
      proposed.push(command.type);
      await answers.shift()?.();
      return { index: 1, value: null };
    },
  };
  const result = proposeWithBar(deps, lost, () => {
    rig.barred = false;
  }).then(
    () => 'done',
    (error: Error) => error.message,
  );
  return Object.assign(rig, { result });
}

test('a node is no longer barred once its loss is applied, refused or never proposed', async () => {
  const errors: readonly (Error | null)[] = [
    null,
    new CommandRefused('stale', 'another boot'),
    Object.assign(new Error('not the leader'), { outcome: 'not-proposed' }),
  ];
  for (const error of errors) {
    const rig = createBar([() => (error ? Promise.reject(error) : Promise.resolve())]);
    assert.equal(await rig.result, error ? error.message : 'done');
    assert.equal(rig.barred, false);
    assert.equal(rig.env.timers, 0);
  }
});

test('after a proposal with an unknown outcome, a node is barred until a later one is applied', async () => {
  const rig = createBar([
    () => Promise.reject(unknown()),
    () => Promise.reject(Object.assign(new Error('busy'), { outcome: 'not-proposed' })),
    () => Promise.reject(unknown()),
  ]);
  assert.equal(await rig.result, 'slow disk');
  assert.equal(rig.barred, true);
  await rig.env.advance(800);
  assert.equal(rig.barred, true, 'an entry that was not proposed says nothing of the one before');
  await rig.env.advance(5_000);
  assert.deepEqual(rig.proposed, ['node-health', 'batch', 'batch', 'batch']);
  assert.equal(rig.barred, false);
});

test('a former leader proposes nothing more after a proposal with an unknown outcome', async () => {
  const rig = createBar([() => Promise.reject(unknown())]);
  await rig.result;
  rig.stopped = true;
  await rig.env.advance(60_000);
  assert.deepEqual(rig.proposed, ['node-health']);
});

test('a higher boot number is proposed until it is recorded, and only for a known node', async () => {
  const env = createTestEnv();
  const state = createState();
  assert.ok(state.apply(1, init).ok);
  const proposed: Command[] = [];
  const heardOf = (uuid: string, boot: number): [string, HeardNode] => [
    uuid,
    { uuid, heard_at_ms: env.now_ms(), boot, lease_ms: 10_000, guard_slack_ms: 2_000, kill_ms: 1_000 },
  ];
  let refuse = true;
  const loop = createHaLoop({
    isPowered: () => Promise.reject(new Error('nobody is to ask')),
    powerOff: () => Promise.reject(new Error('nobody is to be switched off')),
    clocksOff: () => new Map(),
    self_member: 1,
    self_boot: 1,
    votesAlone: () => false,
    env,
    machine: { state },
    granter: {
      bar: () => () => undefined,
      heard: () => new Map([heardOf('node-1', 2), heardOf('node-9', 5)]),
      live: () => new Map(),
    },
    term: 3,
    since_ms: env.now_ms(),
    propose: async (command) => {
      proposed.push(command);
      if (refuse) throw new CommandRefused('stale', 'refused');
      const applied = state.apply(state.index + 1, command);
      assert.ok(applied.ok);
      return { index: state.index, value: applied.value };
    },
  });
  await env.advance(300);
  assert.ok(proposed.length >= 2, 'tried again after a refusal');
  refuse = false;
  proposed.length = 0;
  await env.advance(1_000);
  assert.deepEqual(
    proposed.map((command) => command.type),
    ['node-boot'],
    'a node that is not in the configuration is nobody; a logged boot is not logged again',
  );
  assert.equal(state.get('nodes', 'node-1')?.boot, 2);
  loop.stop();
  await settled();
  assert.equal(env.timers, 0);
});

test('a new node gets the whole failover timeout before it is declared lost', async () => {
  const env = createTestEnv();
  const state = createState();
  assert.ok(state.apply(1, init).ok);
  const lost: string[] = [];
  const own = { uuid: 'node-1', boot: 1, lease_ms: 10_000, guard_slack_ms: 2_000, kill_ms: 1_000 };
  const loop = createHaLoop({
    isPowered: () => Promise.reject(new Error('nobody is to ask')),
    powerOff: () => Promise.reject(new Error('nobody is to be switched off')),
    clocksOff: () => new Map(),
    self_member: 1,
    self_boot: 1,
    votesAlone: () => false,
    env,
    machine: { state },
    granter: {
      bar: () => () => undefined,
      heard: () => new Map([['node-1', { ...own, heard_at_ms: env.now_ms() }]]),
      live: () => new Map(),
    },
    term: 3,
    since_ms: env.now_ms(),
    propose: async (command) => {
      if (command.type === 'node-health') lost.push(`${command.uuid} ${command.health}`);
      const applied = state.apply(state.index + 1, command);
      return { index: state.index, value: applied.ok && applied.value };
    },
  });
  await env.advance(600_000);
  for (const command of [tokenAdd('t2'), nodeJoin(2, 't2')])
    assert.ok(state.apply(state.index + 1, command).ok);
  await env.advance(20_000);
  assert.deepEqual(lost, []);
  await env.advance(10_000);
  assert.deepEqual(lost, ['node-2 lost']);
  loop.stop();
});

const web = 'instance-web';

/** Sets up one node that should run `web`. The test supplies the node's reports and ends the repair jobs. */
function createRepairs(feature_level = init.cluster.feature_level) {
  const [env, state] = [createTestEnv(), createState()];
  assert.ok(state.apply(1, { ...init, cluster: { ...init.cluster, feature_level } }).ok);
  assert.ok(state.apply(2, instanceAdd('web')).ok);
  const apply = (command: Command) => {
    const applied = state.apply(state.index + 1, command);
    assert.ok(applied.ok, JSON.stringify(applied));
    return { index: state.index, value: applied.value };
  };
  const rig = {
    env,
    state,
    apply,
    runs: false,
    report_index: undefined as number | undefined,
    boot: 1,
    /**
     * The time of the node's last report. If `end_at_once` is set, every job ends immediately with that
     * status.
     */
    reported_at_ms: env.now_ms(),
    end_at_once: null as null | 'success' | 'error',
    submitted_at_ms: [] as number[],
    ops: [] as string[],
    ids: new Set<string>(),
    end(status: 'success' | 'error') {
      const job = state.list('jobs').find((one) => one.end_timestamp === null);
      assert.ok(job, 'a job is under way');
      const time = env.wall_s();
      apply({ type: 'job-start', time, job: job.id, locks: [] });
      apply({ type: 'op-start', time, job: job.id, op: 0, version: 1 });
      apply({ type: 'op-end', time, job: job.id, op: 0, status, result: null });
      apply({ type: 'job-end', time, job: job.id, status });
      assert.equal(state.get('jobs', jobKey(job.id))?.status, status);
    },
    report(runs: boolean) {
      rig.runs = runs;
      rig.reported_at_ms = env.now_ms();
    },
  };
  const live = (): LiveNode => ({
    boot: rig.boot,
    total_memory_mib: 1024,
    free_memory_mib: 512,
    cpus: 1,
    total_disk_mib: 1024,
    free_disk_mib: 512,
    guests: rig.runs
      ? [{ name: 'web', uuid: web, epoch: 1, state: 'running', memory_mib: 64, vcpus: 1 }]
      : [],
    os: [],
    age_ms: env.now_ms() - rig.reported_at_ms,
  });
  const heard = (): HeardNode => ({
    uuid: 'node-1',
    heard_at_ms: env.now_ms(),
    report_index: rig.report_index,
    boot: rig.boot,
    lease_ms: 10_000,
    guard_slack_ms: 2_000,
    kill_ms: 1_000,
  });
  const lead = (term: number, clock_error_s: number) =>
    createHaLoop({
      isPowered: () => Promise.reject(new Error('nobody is to ask')),
      powerOff: () => Promise.reject(new Error('nobody is to be switched off')),
      clocksOff: () => new Map(),
      self_member: 1,
      self_boot: 1,
      votesAlone: () => false,
      env: { ...env, wall_s: () => env.wall_s() + clock_error_s },
      machine: { state },
      granter: {
        bar: () => () => undefined,
        heard: () => new Map([['node-1', heard()]]),
        live: () => new Map([['node-1', live()]]),
      },
      term,
      since_ms: env.now_ms(),
      propose: async (command) => {
        const done = apply(command);
        if (command.type !== 'job-submit') return done;
        assert.ok(!rig.ids.has(command.request_id), `request ${command.request_id} came twice`);
        rig.ids.add(command.request_id);
        rig.submitted_at_ms.push(env.now_ms());
        rig.ops.push(command.jobs[0]?.ops[0]?.OP_ID ?? '');
        if (rig.end_at_once) rig.end(rig.end_at_once);
        return done;
      },
    });
  let loop = lead(3, 0);
  function changeLeader(): void {
    loop.stop();
    loop = lead(4, 86_400);
  }
  return Object.assign(rig, { stop: () => loop.stop(), changeLeader, why: () => loop.explain(web).join() });
}

test('no second repair is submitted until the first has ended and the node has reported since', async () => {
  const rig = createRepairs();
  await rig.env.advance(5_000);
  assert.deepEqual(rig.ops, ['OP_INSTANCE_STARTUP']);
  rig.end('success');
  await rig.env.advance(5_000);
  assert.equal(rig.ops.length, 1, 'the report is older than the job');
  rig.report(true);
  await rig.env.advance(5_000);
  assert.equal(rig.ops.length, 1);
  rig.stop();
});

test('a repair that begins and ends between two passes is not repeated without a new report', async () => {
  const rig = createRepairs();
  rig.end_at_once = 'success';
  await rig.env.advance(10_000);
  assert.equal(rig.ops.length, 1, 'nothing newer is known of the node');
  rig.stop();
});

/**
 * Advances the clock in steps of 250 ms, the interval of the HA loop, with a report from the node before each
 * step.
 */
async function reporting(rig: ReturnType<typeof createRepairs>, ms: number, runs: boolean): Promise<void> {
  for (let left_ms = ms; left_ms > 0; left_ms -= 250) {
    rig.report(runs);
    await rig.env.advance(250);
  }
}

const gaps = (times: readonly number[]) =>
  times.slice(1).map((at_ms, index) => Math.round((at_ms - (times[index] ?? 0)) / 1000));

test('a guest that ends right after each start is started less and less often, although each job succeeds', async () => {
  const rig = createRepairs();
  rig.end_at_once = 'success';
  await reporting(rig, 40_000, false);
  assert.deepEqual(gaps(rig.submitted_at_ms), [2, 3, 5, 9, 17]);
  rig.stop();
});

test('failed starts double the delay, which is reset once the guest has run for a minute', async () => {
  const rig = createRepairs();
  rig.end_at_once = 'error';
  await reporting(rig, 10_000, false);
  assert.deepEqual(gaps(rig.submitted_at_ms), [1, 2, 4]);
  rig.end_at_once = 'success';
  await reporting(rig, 10_000, false);
  assert.equal(rig.submitted_at_ms.length, 5, 'the fifth had to wait for 8 s');
  await reporting(rig, stable_ms + 1_000, true);
  assert.equal(rig.submitted_at_ms.length, 5);
  rig.submitted_at_ms.length = 0;
  await reporting(rig, 5_000, false);
  assert.deepEqual(gaps(rig.submitted_at_ms), [2, 3]);
  rig.stop();
});

test('a new leader with another wall clock continues the delay of a repair, and drops it when the guest runs', async () => {
  const rig = createRepairs(7);
  rig.end_at_once = 'error';
  await reporting(rig, 110_000, false);
  rig.changeLeader();
  await reporting(rig, 1_000, false);
  assert.match(
    rig.why(),
    /attempt 7 \(job 7\) did not help; the next step is a restart on its node in 2\d s/,
  );
  await reporting(rig, 200_000, false);
  assert.deepEqual(gaps(rig.submitted_at_ms), [1, 2, 4, 8, 16, 32, 70, 128]);
  await reporting(rig, stable_ms + 1_000, true);
  assert.deepEqual(rig.state.list('repair_attempts'), []);
  rig.stop();
});

test('below feature level 7, a new leader counts the attempts of a repair from its jobs', async () => {
  const rig = createRepairs(6);
  rig.end_at_once = 'error';
  await reporting(rig, 20_000, false);
  rig.changeLeader();
  await reporting(rig, 60_000, false);
  assert.deepEqual(gaps(rig.submitted_at_ms), [1, 2, 4, 8, 5, 32]);
  rig.stop();
});

test('a failover counts as failed if its guest stops again soon', async () => {
  const rig = createRepairs();
  rig.boot = 2;
  rig.end_at_once = 'error';
  await reporting(rig, 4_000, false);
  assert.deepEqual([...new Set(rig.ops)], ['OP_INSTANCE_FAILOVER']);
  assert.deepEqual(gaps(rig.submitted_at_ms), [1, 2]);
  const { owner } = rig.state.get('instances', web) ?? assert.fail('no instance');
  rig.apply({
    type: 'instance-owner',
    time: 9,
    uuid: web,
    node: 'node-1',
    boot: 2,
    if_epoch: owner.epoch,
    evidence: { kind: 'boot', text: 'boot 1 is over' },
  });
  rig.end_at_once = 'success';
  rig.submitted_at_ms.length = 0;
  await reporting(rig, 20_000, false);
  assert.equal(rig.ops.at(-1), 'OP_INSTANCE_STARTUP');
  assert.deepEqual(gaps(rig.submitted_at_ms), [9], 'the fourth attempt did not last: 8 s');
  rig.stop();
});

test('a report that was collected before a repair ended does not count as a crash, however late it arrives', async () => {
  const rig = createRepairs();
  async function reportMissing(): Promise<void> {
    for (let second = 0; second < 5; second++) {
      rig.report(false);
      await rig.env.advance(1_010);
    }
  }
  await reportMissing();
  rig.report_index = rig.state.index;
  rig.end('success');
  await reportMissing();
  assert.equal(rig.ops.length, 1);
  rig.report_index = rig.state.index;
  await reportMissing();
  assert.equal(rig.ops.length, 2);
  rig.stop();
});

test('repairs begin in waves, and those that keep failing do not crowd out the others', async () => {
  const env = createTestEnv();
  const state = createState();
  const apply = (command) => {
    const applied = state.apply(state.index + 1, command);
    assert.ok(applied.ok, JSON.stringify(applied));
    return { index: state.index, value: applied.value };
  };
  apply(init);
  for (let at = 2; at <= 200; at++) [tokenAdd(`t${at}`), nodeJoin(at, `t${at}`)].forEach(apply);
  for (let at = 1; at <= 28; at++)
    apply(instanceAdd(`vm${at}`, 'diskless', { primary_node: `node-${at}`, nics: [] }));
  const ofNodes = (facts) =>
    new Map(state.list('nodes').map(({ uuid }) => [uuid, { uuid, boot: 1, ...facts }]));
  const tried = new Set();
  const loop = createHaLoop({
    env,
    machine: { state },
    term: 1,
    since_ms: env.now_ms(),
    self_member: 1,
    self_boot: 1,
    clocksOff: () => new Map(),
    votesAlone: () => false,
    isOverloaded: () => true,
    granter: {
      heard: () =>
        ofNodes({ heard_at_ms: env.now_ms(), lease_ms: 10_000, guard_slack_ms: 2_000, kill_ms: 1_000 }),
      live: () => ofNodes({ age_ms: 0, guests: [] }),
    },
    async propose(command) {
      const applied = apply(command);
      for (const { id: job, ops } of state.find('jobs', 'open')) {
        const time = env.wall_s();
        tried.add(ops[0].input.instance_name);
        apply({ type: 'job-start', time, job, locks: [] });
        apply({ type: 'op-start', time, job, op: 0, version: 1 });
        apply({ type: 'op-end', time, job, op: 0, status: 'error', result: null });
        apply({ type: 'job-end', time, job, status: 'error' });
      }
      return applied;
    },
  });
  await env.advance(5_000);
  assert.equal(tried.size, 16);
  await env.advance(20_000);
  assert.equal(tried.size, 28);
  loop.stop();
});

test('a pass that pauses still bars a lost node in the turn in which it read the heartbeats', async () => {
  const env = createTestEnv();
  const state = stateWith(...three_nodes);
  const lease = { boot: 1, lease_ms: 10_000, guard_slack_ms: 2_000, kill_ms: 1_000 };
  let [readings, turn, pauses, heard_in_turn] = [0, 0, 0, 0];
  const barred = [];
  // Each reading of this clock takes 10 ms, so the planner pauses wherever it may.
  const now_ms = () => env.now_ms() + 10 * readings++;
  const loop = createHaLoop({
    env: {
      ...env,
      now_ms,
      after: (delay_ms, fn) =>
        env.after(delay_ms, () => {
          turn += 1;
          pauses += Number(delay_ms === 0);
          fn();
        }),
    },
    machine: { state },
    granter: {
      bar(node) {
        barred.push([node, turn - heard_in_turn]);
        return () => undefined;
      },
      heard() {
        heard_in_turn = turn;
        return new Map(['node-1', 'node-2'].map((uuid) => [uuid, { uuid, heard_at_ms: now_ms(), ...lease }]));
      },
      live: () => new Map(),
    },
    clocksOff: () => new Map(),
    self_member: 1,
    self_boot: 1,
    votesAlone: () => false,
    term: 3,
    since_ms: 0,
    propose: async (command) => ({ value: accept(state, command), index: state.index }),
  });
  await env.advance(1_000);
  loop.stop();
  assert.deepEqual(barred, [['node-3', 0]]);
  assert.ok(pauses > 0);
});
