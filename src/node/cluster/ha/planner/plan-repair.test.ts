import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../../config/defaults.ts';
import { hostCheck } from '../../../../ops/planning/host-check.ts';
import { createPlacementViewer } from '../../../../ops/planning/placement-view.ts';
import {
  aCluster,
  aDisk,
  aGroup,
  aNode,
  anInstance,
  aReport,
  sceneState,
} from '../../../../ops/testing/placement-state.ts';
import { decide } from '../decide.ts';
import { no_memory } from '../observe.ts';
import { aJob, anAttempt, onlyJob } from '../testing/plans.ts';
import { subjectOf, symptomsOf } from './diagnose.ts';
import { explainRepair } from './explain.ts';
import { planRepair } from './plan-repair.ts';

const now_ms = 10_000_000;

/**
 * A mirrored guest runs on n1, and has its secondary on n2. Each of its symptoms has lasted for `lasted_s`.
 */
function worldOf(lasted_s, { instance, guest, n1, report, second, ...changes } = {}) {
  const cluster = aCluster({ feature_level: 7 });
  const nodes = [aNode('n1', n1), aNode('n2'), aNode('n3')];
  const nics = [{ nicparams: { mode: 'bridged', link: 'br1' }, network: null, ip: null }];
  const instances = [anInstance('vm', 'n1', { disk_template: 'mirror', disks: ['d-a'], nics, ...instance })];
  const pair = ['u-n1', 'u-n2'];
  const disks = [
    {
      ...aDisk('a', 'vm', 64),
      dev_type: 'mirror',
      mirror: { nodes: pair, in_sync: pair, epoch: 1, since: 1 },
    },
  ];
  const guests = [{ uuid: 'i-vm', epoch: 1, state: 'running', memory_mib: 1024, ...guest }];
  const live = new Map([
    ['u-n1', aReport({ guests, ...report })],
    ['u-n2', aReport(second)],
    ['u-n3', aReport()],
  ]);
  const state = sceneState({ cluster, nodes, instances, disks });
  return {
    now_ms,
    leader_since_ms: 0,
    wall_s: 0,
    ha: default_ha,
    state,
    cluster,
    nodes,
    groups: [aGroup()],
    instances,
    live,
    heard: new Map(nodes.map(({ uuid }) => [uuid, { ...default_ha, uuid, boot: 1, heard_at_ms: now_ms }])),
    busy: new Set(),
    attempts: new Map(),
    sightings: { get: () => ({ since_ms: now_ms - 1000 * lasted_s }) },
    whyCannotRun: hostCheck(state, createPlacementViewer(state), (uuid) => live.get(uuid)),
    ...changes,
  };
}

const subjectIn = (world) => subjectOf(world, world.instances[0]);

function step(lasted_s, ...scenes) {
  const subject = subjectIn(worldOf(lasted_s, Object.assign({}, ...scenes)));
  const plan = planRepair(subject, symptomsOf(subject));
  return plan.type === 'act' ? plan.remedy.step : (plan.hindrance?.cause ?? plan.type);
}

function lostBridge(is_certain, more = {}) {
  const guest_networks = { lost: [{ bridge: 'br1', reason: 'br1 is down', is_certain }], ...more };
  return { report: { probes: { problems: [], checked: {}, guest_networks } } };
}
const cut_off = lostBridge(true);
const half_cut_off = lostBridge(false);
const urgent = lostBridge(true, { working_without_primary: [] });
const hung = { guest: { storage_hang: 'hung' } };
const degraded = { n1: { ailing: { since: 0, text: 'smoke' } } };
const crashed = { report: { guests: [] } };
const cannot_migrate = { instance: { beparams: { always_failover: true } } };
const policy = (name) => ({ instance: { tags: [`ganeti:watcher:autorepair:${name}`] } });
const tried = (verb, ago_s, changes = {}) => ({
  attempts: anAttempt('i-vm', 'cut-off', {
    opcode: `OP_INSTANCE_${verb}`,
    at_ms: now_ms - 1000 * ago_s,
    ...changes,
  }),
});
const job = (found, effect) => ({ jobs: onlyJob('i-vm', found, effect) });
const queued = { status: 'queued', start_timestamp: null };

test('a short loss of the network moves nothing, and a restart waits longer than a migration', () => {
  assert.deepEqual(
    [5, 10, 300].map((s) => step(s, cut_off)),
    ['wait', 'migrate', 'migrate'],
  );
  assert.deepEqual(
    [30, 40].map((s) => step(s, cut_off, cannot_migrate)),
    ['wait', 'restart-elsewhere'],
  );
});

test('a restart follows a failed migration only if the policy allows it and the guest is cut off', () => {
  const failed = tried('MIGRATE', 30);
  assert.equal(step(60, cut_off, failed), 'restart-elsewhere');
  assert.equal(step(60, cut_off, failed, policy('migrate')), 'migrate');
  assert.equal(step(60, half_cut_off, failed), 'migrate');
  assert.equal(step(60, half_cut_off, cannot_migrate), 'unsupported');
});

test('a guest whose migration failed long ago tries to migrate again before it is restarted', () => {
  assert.equal(step(600, cut_off, tried('MIGRATE', 300)), 'migrate');
});

test('a migration is given up only on a host that has lost the primary network', () => {
  const migrating = job(aJob('MIGRATE', 'cut-off'), 'power');
  assert.equal(step(0, urgent), 'migrate');
  assert.equal(step(11, urgent, migrating), 'await-job');
  assert.equal(step(13, urgent, migrating), 'stop-job');
  assert.equal(step(13, urgent, tried('MIGRATE', 0)), 'restart-elsewhere');
  assert.equal(step(13, urgent), 'restart-elsewhere');
  assert.equal(step(13, urgent, migrating, policy('migrate')), 'await-job');
  assert.equal(step(600, cut_off, migrating), 'await-job');
});

test('each move and each failure lengthens the delay', () => {
  const moved = (ago_s, successes) =>
    step(60, cut_off, tried('MIGRATE', ago_s, { state: 'done', successes }));
  assert.deepEqual([moved(50, 1), moved(70, 1), moved(70, 2)], ['wait', 'migrate', 'wait']);
  const failed = (ago_s) => step(60, cut_off, tried('FAILOVER', ago_s, { count: 2 }));
  assert.deepEqual([failed(15), failed(25)], ['wait', 'migrate']);
});

test('a repair that waits in the queue is not submitted again, and is canceled when its symptom has passed', () => {
  const waiting = job(aJob('MIGRATE', 'cut-off', queued));
  assert.deepEqual(decide(worldOf(60, { ...cut_off, ...waiting })), []);
  assert.deepEqual(
    decide(worldOf(60, waiting)).map(({ type }) => type),
    ['stop-job'],
  );
});

test('only the repair of a guest that is not working goes ahead of a disk move', () => {
  const move = job(aJob('MOVE_DISK'), 'none');
  assert.equal(decide(worldOf(600, { ...cut_off, ...move }))[0].is_urgent, true);
  assert.equal(step(600, degraded, move), 'await-job');
  assert.equal(decide(worldOf(600, degraded))[0].is_urgent, false);
});

test('the repair of a guest that is not working cancels a repair that can wait', () => {
  const replacing = (changes) => job(aJob('REPLACE_DISKS', 'secondary', changes), 'none');
  assert.equal(step(0, crashed, replacing()), 'stop-job');
  assert.equal(step(0, crashed, replacing({ cancel_requested: true })), 'restart');
});

test('a job that stops or moves the guest on purpose is canceled only if the guest stays stalled', () => {
  const migration = job(aJob('MIGRATE'), 'power');
  assert.deepEqual(
    [29, 30].map((s) => step(s, hung, migration)),
    ['await-job', 'stop-job'],
  );
  assert.equal(step(600, hung, job(aJob('FAILOVER'), 'ownership')), 'await-job');
  assert.equal(step(600, cut_off, migration), 'await-job');
  assert.equal(step(600, crashed, job(aJob('REBOOT'), 'power')), 'await-job');
});

test('no job is disturbed for a guest that no other node could run', () => {
  const move = job(aJob('MOVE_DISK'), 'none');
  assert.equal(
    step(60, cut_off, move, { second: { total_memory_mib: 512, free_memory_mib: 100 } }),
    'no-target',
  );
  assert.equal(step(60, hung, move, { second: cut_off.report }), 'no-target');
});

test('every symptom obeys a suspension and the protection against mass failures', () => {
  const storm = { memory: { ...no_memory, storm: { on: true } } };
  for (const symptom of [cut_off, hung, degraded])
    assert.deepEqual([step(600, symptom, policy('suspend')), step(600, symptom, storm)], ['policy', 'held']);
  assert.equal(step(0, crashed, policy('suspend'), storm), 'restart');
});

test('the explanation names the symptom, the attempts and the time of the next one', () => {
  const world = worldOf(60, { ...cut_off, ...tried('FAILOVER', 5, { count: 2 }) });
  assert.deepEqual(explainRepair(subjectIn(world)), [
    'pending repair: it is cut off from its network on n1: br1 is down; attempt 2 (job 7) did not help; the next step is a migration in 15 s',
  ]);
  assert.deepEqual(explainRepair(subjectIn(worldOf(60))), []);
});

test('failing starts are repeated less often while they would interrupt the resync of the secondary', () => {
  function stepAfter(ago_s, mirrors, instance) {
    const failed = { opcode: 'OP_INSTANCE_STARTUP', count: 20, try_elsewhere: true };
    const attempts = anAttempt('i-vm', 'down', { ...failed, at_ms: now_ms - 1000 * ago_s });
    const world = worldOf(7200, { instance, report: { guests: [], mirrors }, attempts });
    const disks = world.state.list('disks');
    const behind = disks.map((disk) => ({ ...disk, mirror: { ...disk.mirror, in_sync: ['u-n1'] } }));
    const subject = subjectIn({ ...world, state: sceneState({ ...world, disks: behind }) });
    const plan = planRepair(subject, symptomsOf(subject));
    return plan.type === 'act' ? plan.remedy.step : plan.type;
  }
  const resync = { disk: 'd-a', left_bytes: 2 ** 40 };
  assert.equal(stepAfter(301, undefined), 'restart');
  assert.equal(stepAfter(301, [resync]), 'wait');
  assert.equal(stepAfter(3601, [resync]), 'restart');
  assert.equal(stepAfter(301, [{ ...resync, problem: 'the secondary is full' }]), 'restart');
  assert.equal(stepAfter(301, [{ ...resync, disk: 'd-other' }]), 'restart');
  assert.deepEqual(
    [stepAfter(301, [{ ...resync, stalled: true }]), stepAfter(301, [resync], { disk_template: 'drbd' })],
    ['restart', 'restart'],
  );
});
