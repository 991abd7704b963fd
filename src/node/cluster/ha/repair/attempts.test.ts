import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../../config/defaults.ts';
import type { Instance, Job, Node } from '../../../../config/model.ts';
import { createState } from '../../../../config/store/state.ts';
import { init, instanceAdd, node } from '../../../../config/testing/fixtures.ts';
import { sceneState } from '../../../../ops/testing/placement-state.ts';
import { aJob, onlyJob } from '../testing/plans.ts';
import type { Attempt } from '../world.ts';
import { type AttemptsView, attemptOf, stable_ms, updateAttempts } from './attempts.ts';

const web = 'instance-web';
const start_ms = 1_000_000;

interface Scene {
  readonly now_ms?: number;
  readonly age_ms?: number;
  readonly runs?: boolean;
  readonly busy?: boolean;
  readonly has_symptom?: boolean;
  readonly is_removed?: boolean;
  readonly silent?: boolean;
  readonly admin_state?: Instance['admin_state'];
  readonly job?: Pick<Job, 'status' | 'end_timestamp'>;
  readonly job_ended_at_ms?: number;
}

function view(scene: Scene): AttemptsView {
  const state = createState();
  assert.ok(state.apply(1, init).ok);
  assert.ok(state.apply(2, instanceAdd('web', 'file')).ok);
  const instance = state.list('instances')[0];
  assert.ok(instance);
  const now_ms = scene.now_ms ?? start_ms;
  const owner: Node = { ...node, health: 'member' };
  const guest = { name: 'web', uuid: web, epoch: 1, state: 'running', memory_mib: 64, vcpus: 1 };
  return {
    now_ms,
    leader_since_ms: 0,
    ha: default_ha,
    nodes: [owner],
    heard: new Map([
      [
        owner.uuid,
        {
          uuid: owner.uuid,
          heard_at_ms: scene.silent ? now_ms - default_ha.lease_ms : now_ms,
          boot: 1,
          lease_ms: default_ha.lease_ms,
          guard_slack_ms: default_ha.guard_slack_ms,
          kill_ms: default_ha.kill_ms,
        },
      ],
    ]),
    live: new Map([
      [
        owner.uuid,
        {
          boot: 1,
          total_memory_mib: 1024,
          free_memory_mib: 512,
          cpus: 1,
          total_disk_mib: 1024,
          free_disk_mib: 512,
          guests: scene.runs ? [guest] : [],
          os: [],
          age_ms: scene.age_ms ?? 0,
        },
      ],
    ]),
    jobs: scene.busy && onlyJob(web, aJob('REBOOT'), 'power'),
    sightings: new Map(scene.has_symptom ? [[web, {}]] : []),
    job_ended_at_ms: new Map(scene.job_ended_at_ms === undefined ? [] : [[web, scene.job_ended_at_ms]]),
    state: sceneState({
      nodes: [owner],
      instances: scene.is_removed ? [] : [{ ...instance, admin_state: scene.admin_state ?? 'up' }],
      jobs: scene.job ? [{ ...scene.job, id: 7 }] : [],
    }),
  };
}

const at = (state: Attempt['state'], at_ms = start_ms, count = 3): Attempt => ({
  instance: web,
  cause: 'down',
  successes: 0,
  job: 7,
  count,
  state,
  at_ms,
});
function look(attempt: Attempt, scene: Scene) {
  const next = updateAttempts(new Map([[web, attempt]]), view(scene)).get(web);
  delete next?.nodes;
  return next;
}

test('an attempt fails if its job has failed or is gone, and is done if its job has succeeded', () => {
  const running = at('running', 5);
  assert.deepEqual(look(running, { job: { status: 'running', end_timestamp: null } }), running);
  assert.deepEqual(look(running, { job: { status: 'error', end_timestamp: 1 } }), at('failed'));
  assert.deepEqual(look(running, {}), at('failed'));
  assert.deepEqual(look(running, { job: { status: 'success', end_timestamp: 1 } }), at('done'));
});

test('a repair has failed if the guest stops within a minute, and is forgotten after a minute', () => {
  assert.deepEqual(look(at('done'), { now_ms: start_ms + 100 }), at('failed', start_ms + 100));
  const last_ms = start_ms + stable_ms - 1;
  assert.deepEqual(look(at('done'), { now_ms: last_ms }), at('failed', last_ms));
  assert.deepEqual(look(at('done'), { now_ms: last_ms, runs: true }), at('done'));
  assert.equal(look(at('done'), { now_ms: start_ms + stable_ms, runs: true }), undefined);
  assert.equal(look(at('done'), { now_ms: start_ms + stable_ms }), undefined);
});

test('an attempt is judged only by a report of a reachable node that is newer than the last job', () => {
  const now_ms = start_ms + 500;
  assert.deepEqual(look(at('done'), { now_ms, age_ms: 400, job_ended_at_ms: now_ms - 400 }), at('done'));
  assert.deepEqual(look(at('done'), { now_ms, job_ended_at_ms: start_ms }), at('failed', now_ms));
  assert.deepEqual(look(at('done'), { now_ms, busy: true }), at('done'));
  assert.deepEqual(look(at('done'), { now_ms, silent: true }), at('done'));
  // Uptime counts only until the report was made, so a report from just before `stable_ms` is not enough.
  assert.deepEqual(look(at('done'), { now_ms: start_ms + stable_ms, age_ms: 10, runs: true }), at('done'));
});

test('the attempts of an instance that a person has stopped or removed are forgotten', () => {
  assert.equal(look(at('failed'), { admin_state: 'down' }), undefined);
  assert.deepEqual(look(at('failed', 5), {}), at('failed', 5));
  assert.deepEqual(look(at('failed', 5), { runs: true }), at('done'), 'somebody else started it');
  assert.deepEqual(look(at('failed', 5), { runs: true, busy: true }), at('failed', 5));
  assert.deepEqual(look(at('failed', 5), { runs: true, job_ended_at_ms: start_ms }), at('failed', 5));
  assert.equal(look(at('failed'), { is_removed: true }), undefined);
});

const move = (...args) => ({ ...at(...args), cause: 'switched' });

test('a failed attempt to move a running guest counts for as long as the symptom lasts', () => {
  const later = { runs: true, now_ms: start_ms + stable_ms };
  assert.deepEqual(look(move('failed'), { runs: true }), move('failed'));
  assert.deepEqual(look(move('failed'), { ...later, has_symptom: true }), move('failed'));
  assert.deepEqual(look(move('failed'), { ...later, silent: true }), move('failed'));
  assert.equal(look(move('failed'), later), undefined);
});

test('the repair of a running guest is judged by its job, and a success ends the series of failures', () => {
  assert.deepEqual(look(move('running', 5), { job: { status: 'error', end_timestamp: 1 } }), move('failed'));
  assert.deepEqual(look(move('running', 5), {}), move('failed'));
  const done = look(move('running', 5), { job: { status: 'success', end_timestamp: 1 } });
  assert.deepEqual(done, { ...move('done'), successes: 1 });
  const countAfter = (before) => attemptOf(aJob('MIGRATE', 'switched'), { uuid: web }, before, 0).count;
  assert.deepEqual([countAfter(move('failed')), countAfter(done)], [4, 1]);
});

test('the loss of its node does not lengthen the delay before a guest is restarted', () => {
  const countAfter = (opcode, state) =>
    attemptOf(aJob(opcode, 'down'), { uuid: web }, { count: 3, successes: 0, state }, 0).count;
  assert.equal(countAfter('FAILOVER', 'done'), 3, 'the guest ran until its node failed');
  assert.equal(countAfter('FAILOVER', 'failed'), 4, 'the failover had failed, or the guest had exited');
  assert.equal(countAfter('STARTUP', 'done'), 4, 'the guest has exited');
});
