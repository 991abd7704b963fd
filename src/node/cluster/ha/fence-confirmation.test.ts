/**
 * Tests the manual fence confirmation (`word`), by which an administrator states that an unreachable host is
 * off: when it is accepted, what it allows, and when it is dropped.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { default_ha } from '../../../config/defaults.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import type { Node, OpInput } from '../../../config/model.ts';
import {
  accept,
  instanceAdd,
  node,
  refuses,
  stateWith,
  three_nodes,
} from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { whyLines } from '../../services/api/instance-why.ts';
import { type EvidenceView, evidenceFor } from './evidence.ts';
import { confirmationRefusal, vouchLook } from './fence-confirmation.ts';
import { createHaLoop } from './ha-loop.ts';
import type { HeardNode } from './ha-types.ts';
import { whyNoFailover } from './no-failover.ts';

const T = horizonMs(default_ha, default_ha);
const now_ms = 10 * T;
const L = default_ha.lease_ms;
const { guard_slack_ms, kill_ms } = default_ha;
const heardAt = (heard_at_ms: number | null, boot = 3): HeardNode => ({
  uuid: 'node-1',
  heard_at_ms,
  boot,
  lease_ms: L,
  guard_slack_ms,
  kill_ms,
});
const word = { boot: 3, by: 'ann', time: 7, text: 'burnt' };
const vouch = (boot: number): Command => ({
  type: 'node-word',
  time: 7,
  uuid: 'node-1',
  vouch: { boot, by: 'ann', text: 'burnt' },
});

function view(heard: HeardNode | null, changes: Partial<Node> = {}, led_ms = 5 * T): EvidenceView {
  return {
    now_ms,
    leader_since_ms: now_ms - led_ms,
    ha: default_ha,
    nodes: [{ ...node, boot: 3, ...changes }],
    heard: new Map(heard ? [['node-1', heard]] : []),
  };
}
const kind = (seen: EvidenceView, boot?: number) => evidenceFor(seen, 'node-1', boot)?.kind ?? null;

test('a fence confirmation is evidence after the failover timeout, for its boot and earlier ones', () => {
  assert.equal(kind(view(heardAt(now_ms - T), { word })), 'word');
  assert.match(
    evidenceFor(view(null, { word }), 'node-1')!.text,
    /^ann confirmed that node1 is powered off in boot 3 \(burnt\); /,
  );
  assert.equal(kind(view(heardAt(now_ms - T + 1), { word })), null, 'heard less than T ago');
  assert.equal(kind(view(null, { word }, T - 1)), null, 'a new leader waits T, whatever was said');
  assert.equal(kind(view(null, { word }, T)), 'word');
  assert.equal(kind(view(null, { word }), 2), 'word', 'of a boot before');
  assert.equal(kind(view(null, { word: { ...word, boot: 2 } })), 'horizon', 'nothing of a later one');
  const unseen = { ...view(null, { word }), unseen: new Map([['node-1', false]]) };
  assert.equal(kind(unseen), 'word', 'after a recovery, too');
  assert.equal(kind({ ...unseen, nodes: [{ ...node, boot: 3 }] }), null);
});

test('a fence confirmation is refused if the last heartbeat or the election is too recent', () => {
  const refusal = (heard: HeardNode | null, led_ms = 5 * T) =>
    confirmationRefusal(view(heard, {}, led_ms), node);
  assert.match(refusal(heardAt(now_ms - L + 1))!, /^node node1 is not off: its last heartbeat was 10 s ago/);
  assert.equal(refusal(heardAt(now_ms - L)), null);
  assert.match(refusal(null, L - 1)!, /^the leader was elected only 10 s ago/);
  assert.match(refusal(heardAt(null), L - 1)!, /^the leader was elected only 10 s ago/);
  assert.equal(refusal(null, L), null);
});

test('a fence confirmation must name the current boot, and ends when it is dropped or the node boots', () => {
  const state = stateWith(...three_nodes);
  const said = () => state.get('nodes', 'node-1')?.word;
  refuses(state, vouch(3), 'stale', /node1 is in boot 1: expected 3/);
  accept(state, { type: 'node-boot', time: 1, uuid: 'node-1', boot: 3 });
  accept(state, vouch(3));
  assert.deepEqual(said(), word);
  const drop = (boot: number) => accept(state, { type: 'node-word-drop', time: 8, uuid: 'node-1', boot });
  drop(2);
  assert.deepEqual(said(), word, 'another boot');
  drop(3);
  assert.equal(said(), undefined);
  const before = state.hash();
  drop(3);
  assert.equal(state.hash(), before);
  accept(state, vouch(3));
  accept(state, { type: 'node-boot', time: 9, uuid: 'node-1', boot: 4 });
  assert.equal(said(), undefined);
});

/** Runs the HA loop of a leader of three nodes. `heard` holds the time of each node's last heartbeat. */
function leaderOf(state: ReturnType<typeof stateWith>, heard: Map<string, HeardNode>) {
  const env = createTestEnv();
  const dropped: number[] = [];
  const loop = createHaLoop({
    isPowered: () => Promise.reject(new Error('nobody is to ask')),
    powerOff: () => Promise.reject(new Error('nobody is to be switched off')),
    clocksOff: () => new Map(),
    self_member: 1,
    self_boot: 1,
    votesAlone: () => false,
    env,
    machine: { state },
    granter: { bar: () => () => undefined, heard: () => heard, live: () => new Map() },
    term: 3,
    since_ms: env.now_ms(),
    propose: async (command) => {
      if (command.type === 'node-word-drop') dropped.push(command.boot);
      return { index: state.index, value: accept(state, command) };
    },
  });
  return { env, dropped, loop };
}

test('any leader drops a fence confirmation when the node sends a heartbeat after it', async () => {
  const state = stateWith(...three_nodes);
  const heard = new Map([['node-1', heardAt(null, 1)]]);
  const { env, dropped, loop } = leaderOf(state, heard);
  heard.set('node-1', heardAt(env.now_ms() + 1, 1));
  await env.advance(2 * L);
  accept(state, vouch(1));
  await env.advance(2 * T);
  assert.deepEqual(dropped, [], 'what was heard before it is no answer to it');
  assert.equal(loop.evidence('node-1')?.kind, 'word');
  heard.set('node-1', heardAt(env.now_ms(), 1));
  assert.equal(loop.evidence('node-1'), null, 'at once');
  await env.advance(1_000);
  assert.deepEqual(dropped, [1]);
  loop.stop();

  accept(state, vouch(1));
  const later = new Map<string, HeardNode>();
  const next = leaderOf(state, later);
  await next.env.advance(L);
  later.set('node-1', heardAt(next.env.now_ms(), 1));
  await next.env.advance(1_000);
  assert.deepEqual(next.dropped, [1], 'never heard by this leader before');
  next.loop.stop();
});

test('a fence confirmation is previewed with the instances that move, and is shown by instance why', () => {
  const state = stateWith(...three_nodes, instanceAdd('web'), instanceAdd('db'));
  const tag = 'ganeti:watcher:autorepair:suspend';
  const db = state.list('instances').find(({ name }) => name === 'db')!;
  accept(state, { type: 'tags', time: 5, kind: 'instance', uuid: db.uuid, add: [tag], remove: [] });
  for (const { uuid } of state.list('instances'))
    accept(state, {
      type: 'instance-set',
      time: 5,
      uuid,
      if_epoch: null,
      changes: { admin_state: 'up' },
    });
  assert.deepEqual(vouchLook(state, state.get('nodes', 'node-1')!, 6), {
    name: 'node1',
    boot: 1,
    moves: ['web'],
    stays: ['db'],
    given_up: [],
    offline: false,
  });
  accept(state, vouch(1));
  const lines = whyLines(state, db, 6);
  assert.ok(
    lines.some((line) =>
      line.startsWith('node node1 was confirmed powered off by ann (boot 1): burnt; the confirmation'),
    ),
    lines.join('\n'),
  );
});

test('instance why says how to start a stopped instance of a lost node elsewhere', () => {
  const state = stateWith(...three_nodes, instanceAdd('web', 'sharedfile'), instanceAdd('db', 'file'));
  const why = (name: string) => whyLines(state, state.get('instances', `instance-${name}`)!, 6).join('\n');
  accept(state, {
    type: 'node-health',
    time: 5,
    uuid: 'node-1',
    health: 'lost',
    reason: 'silent',
    if_boot: 1,
  });
  assert.doesNotMatch(why('web'), /instance failover/, 'repair takes it elsewhere');
  assert.doesNotMatch(why('db'), /instance reboot|confirm-off/, 'neither helps an instance with local disks');
  for (const name of ['web', 'db'])
    accept(state, {
      type: 'instance-set',
      time: 5,
      uuid: `instance-${name}`,
      if_epoch: null,
      changes: { admin_state: 'down' },
    });
  assert.match(why('web'), /skein instance failover web, then skein instance startup web/);
  assert.match(why('db'), /its disks \(file\) exist only on its primary node/);
  assert.doesNotMatch(why('db'), /instance failover/);
});

test('instances that would lose their data are named before a fence confirmation', () => {
  const state = stateWith(...three_nodes, instanceAdd('web', 'file'), instanceAdd('db', 'file'));
  const add = ['ganeti:watcher:autorepair:reinstall'];
  accept(state, { type: 'tags', time: 5, kind: 'instance', uuid: 'instance-web', add, remove: [] });
  const look = () => vouchLook(state, state.get('nodes', 'node-1')!, 6);
  assert.deepEqual([look().stays, look().given_up], [['db', 'web'], ['web']]);
  const why = () => whyLines(state, state.get('instances', 'instance-web')!, 6).join('\n');
  const health = {
    type: 'node-health',
    time: 5,
    uuid: 'node-1',
    health: 'lost',
    reason: '',
    if_boot: 1,
  } as const;
  accept(state, health);
  assert.match(why(), /losing its data, once node1 is confirmed to be powered off .* and marked offline/);
  accept(state, vouch(1));
  accept(state, { type: 'node-set', time: 5, uuid: 'node-1', changes: { offline: true } });
  assert.match(why(), /its data is lost: it will be reinstalled from its OS definition/);
});

test('instance why shows the errors of the last automatic repair and the last manual start', () => {
  const state = stateWith(...three_nodes, instanceAdd('web', 'sharedfile'));
  const time = 5;
  const fails = (job: number, op: OpInput, why: string) => {
    const ops = [{ ...op, instance_name: 'web' }];
    const submitted = { ops, priority: 0, depends: [], reason: [] };
    accept(state, { type: 'job-submit', time, request_id: `r${job}`, jobs: [submitted] });
    accept(state, { type: 'job-start', time, job, locks: [] });
    accept(state, { type: 'op-start', time, job, op: 0, version: 1 });
    const result = ['OpExecError', [why, 'environment_error']];
    accept(state, { type: 'op-end', time, job, op: 0, status: 'error', result });
    accept(state, { type: 'job-end', time, job, status: 'error' });
  };
  fails(1, { OP_ID: 'OP_INSTANCE_FAILOVER', skein_repair: true }, 'no node has room');
  fails(2, { OP_ID: 'OP_INSTANCE_STARTUP' }, 'node node1 is lost');
  const lines = whyLines(state, state.get('instances', 'instance-web')!, 6);
  assert.deepEqual(lines.slice(-2), [
    'the last automatic repair (job 1) failed: no node has room',
    'the last manual start (job 2) failed: node node1 is lost',
  ]);
});

test('if no node can take a guest, the planner says what is wrong with each', () => {
  const state = stateWith(...three_nodes, instanceAdd('web', 'sharedfile'));
  const time = 5;
  const lost = { type: 'node-health', time, health: 'lost', reason: 'silent', if_boot: 1 } as const;
  const why = () =>
    whyNoFailover({ state, wall_s: 6 }, [])(state.get('instances', 'instance-web')!)?.text ?? '';
  accept(state, { ...lost, uuid: 'node-1' });
  accept(state, { ...lost, uuid: 'node-2' });
  assert.doesNotMatch(why(), /there is no node/);
  accept(state, { type: 'node-set', time, uuid: 'node-3', changes: { offline: true } });
  assert.match(why(), /^there is no node to start it on: node2 is lost; node3 is marked offline$/m);
});

test('no restart is promised for a guest whose secondary replica is out of sync', () => {
  const add = instanceAdd('web', 'mirror', { admin_state: 'up' });
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: 1, changes: { enabled_disk_templates: ['mirror'] } },
    { ...add, disks: add.disks.map((disk) => ({ ...disk, mirror })) },
  );
  const { moves, stays } = vouchLook(state, state.get('nodes', 'node-1')!, 6);
  assert.deepEqual([moves, stays], [[], ['web']]);
});
