import assert from 'node:assert/strict';
import { test } from 'node:test';
import { horizonMs } from '../../src/config/ha/failover-timeout.ts';
import type { Disk, Instance, Node } from '../../src/config/model.ts';
import {
  calmMs,
  decide,
  evidenceFor,
  type HaWorld,
  no_memory,
  observe,
  retryDelayMs,
} from '../../src/node/cluster/ha/decide.ts';
import type { HeardNode } from '../../src/node/cluster/ha/ha-types.ts';
import { lossesToLift } from '../../src/node/cluster/ha/lift-brake.ts';
import { anAttempt } from '../../src/node/cluster/ha/testing/plans.ts';
import { sceneState } from '../../src/ops/testing/placement-state.ts';
import type { LiveNode } from '../../src/ops/types.ts';
import { type ModelState, model_ha, toCluster, toInstances, toNodes } from './state.ts';

const T = horizonMs(model_ha, model_ha);
const now = 1_000_000;

function state(owners: Record<string, { node: string; boot?: number }>, nodes = 5): ModelState {
  return {
    owners: new Map(
      Object.entries(owners).map(([name, { node, boot = 1 }]) => [name, { node, boot, epoch: 1 }]),
    ),
    boots: new Map(Array.from({ length: nodes }, (_, i) => [`n${i}`, 1])),
    health: new Map(),
    released: new Map(),
  };
}

const heard = (uuid: string, ago_ms = 10, boot = 1): [string, HeardNode] => [
  uuid,
  {
    uuid,
    heard_at_ms: now - ago_ms,
    boot,
    lease_ms: model_ha.lease_ms,
    guard_slack_ms: model_ha.guard_slack_ms,
    kill_ms: model_ha.kill_ms,
  },
];

const live = (guests: LiveNode['guests'] = [], boot = 1): LiveNode => ({
  boot,
  total_memory_mib: 1,
  free_memory_mib: 1,
  cpus: 1,
  total_disk_mib: 1,
  free_disk_mib: 1,
  guests,
  os: [],
  age_ms: 10,
});

const guest = (uuid: string, state = 'running', epoch = 1) => ({
  uuid,
  name: uuid,
  epoch,
  state,
  memory_mib: 1,
  vcpus: 1,
});

/**
 * Returns the leader's view in which all nodes are reachable and all instances run.
 * @param silent The time in ms since the last heartbeat, for nodes that differ from the default.
 */
function world(
  s: ModelState,
  overrides: Partial<HaWorld> = {},
  silent: Readonly<Record<string, number>> = {},
): HaWorld {
  const nodes = toNodes(s);
  const instances = toInstances(s);
  return {
    now_ms: now,
    leader_since_ms: now - 500_000,
    ha: model_ha,
    nodes,
    instances,
    heard: new Map(nodes.map((node) => heard(node.uuid, silent[node.uuid] ?? 10, node.boot))),
    live: new Map(
      nodes.map((node) => [
        node.uuid,
        live(
          instances.filter((i) => i.owner.node === node.uuid).map((i) => guest(i.uuid)),
          node.boot,
        ),
      ]),
    ),
    busy: new Set(),
    attempts: new Map(),
    state: sceneState({ nodes, disks: overrides.disks }),
    wall_s: 5000,
    cluster: toCluster(),
    groups: [],
    disks: [],
    ...overrides,
  };
}

const change = (nodes: readonly Node[], uuid: string, fields: Partial<Node>) =>
  nodes.map((node) => (node.uuid === uuid ? { ...node, ...fields } : node));
const kinds = {
  OP_INSTANCE_STARTUP: 'start',
  OP_INSTANCE_FAILOVER: 'failover',
  OP_INSTANCE_REMAKE: 'remake',
  OP_INSTANCE_SHUTDOWN: 'user-down',
};
const kindOf = (action) => kinds[action.op?.OP_ID] ?? action.type;
const short = (w: HaWorld) =>
  decide(w).map((a) =>
    a.type === 'hold'
      ? 'hold'
      : a.type === 'node-health'
        ? `${a.node} ${a.health}`
        : `${kindOf(a)} ${a.instance}${kindOf(a) === 'failover' ? ` to ${a.op.target_node ?? 'any'}` : ''}`,
  );

test('a healthy cluster needs no action', () => {
  assert.deepEqual(decide(world(state({ web: { node: 'n0' } }))), []);
});

test('a missing guest is not started during a watcher pause, but is while autorepair is suspended', () => {
  const under = (tag: string) =>
    short(
      world(state({ web: { node: 'n0' } }), {
        live: new Map([['n0', live()]]),
        cluster: { ...toCluster(), tags: [tag] },
      }),
    );
  assert.deepEqual(under('ganeti:watcher:pause:until:5001'), []);
  assert.deepEqual(under('ganeti:watcher:pause:until:5000'), ['start web']);
  assert.deepEqual(under('ganeti:watcher:autorepair:suspend'), ['start web']);
});

test('a node is declared lost and its guests fail over at the failover timeout, and not before', () => {
  const s = state({ web: { node: 'n0' } });
  assert.deepEqual(short(world(s, {}, { n0: T - 1 })), []);
  assert.deepEqual(short(world(s, {}, { n0: T })), ['n0 lost', 'failover web to any']);
  assert.equal(evidenceFor(world(s, {}, { n0: T }), 'n0')?.kind, 'horizon');
});

test('an unreachable node that is confirmed to have no power fails over before the timeout', () => {
  const s = state({ web: { node: 'n0' } });
  const suspect = { n0: 0.4 * model_ha.lease_ms };
  const off = (boot: number) => ({ no_power: new Map([['n0', { boot, text: 'n0 has no power' }]]) });
  assert.deepEqual(short(world(s, {}, suspect)), []);
  const w = world(s, off(1), suspect);
  assert.deepEqual(short(w), ['n0 lost', 'failover web to any']);
  assert.equal(evidenceFor(w, 'n0')?.kind, 'power');
  const unguarded = w.instances.map((each) => ({ ...each, guarded: false }));
  assert.deepEqual(short({ ...w, instances: unguarded }), ['n0 lost', 'failover web to any']);
  const storm = { ...no_memory, storm: { on: true, below_since_ms: null } };
  assert.deepEqual(short({ ...w, memory: storm }), ['hold', 'n0 lost', 'failover web to any']);
  assert.deepEqual(short(world(s, off(1))), [], 'heard');
  const rebooted = { ...state({ web: { node: 'n0', boot: 2 } }), boots: new Map([...s.boots, ['n0', 2]]) };
  assert.deepEqual(short(world(rebooted, off(1), suspect)), [], 'of the boot before');
  const unseen = new Map([['n0', false]]);
  assert.deepEqual(short({ ...w, unseen }), ['n0 lost', 'failover web to any'], 'after a recovery, too');
});

test('a node without power is marked fenced only if the cluster powered it off in this boot', () => {
  const suspect = { n0: 0.4 * model_ha.lease_ms };
  const no_power = new Map([['n0', { boot: 1, text: 'n0 has no power' }]]);
  const w = world(state({ web: { node: 'n0' } }), { no_power }, suspect);
  const as = (health: Node['health'], boot: number): HaWorld => {
    const power_off = { boot, time: 1, tries: 1, state: 'done', reason: '', result: '' } as const;
    return {
      ...w,
      nodes: w.nodes.map((node) => (node.uuid === 'n0' ? { ...node, health, power_off } : node)),
    };
  };
  assert.equal(short(as('member', 1))[0], 'n0 fenced');
  assert.equal(short(as('lost', 1))[0], 'n0 fenced', 'T was over before it was off');
  assert.equal(short(as('member', 0))[0], 'n0 lost');
  assert.deepEqual(short(as('lost', 0)), ['failover web to any']);
  assert.deepEqual(short(as('fenced', 1)), ['failover web to any']);
  assert.deepEqual(short({ ...as('lost', 1), no_power: new Map() }), [], 'the order alone proves nothing');
});

test('a manual fence confirmation allows any failover, but only after the failover timeout', () => {
  const given = (silent_ms: number): HaWorld => {
    const w = world(state({ web: { node: 'n0' } }), {}, { n0: silent_ms });
    const word = { boot: 1, by: 'ann', time: 1, text: '' };
    const instances = w.instances.map((each) => ({ ...each, guarded: false }));
    return { ...w, nodes: change(w.nodes, 'n0', { word }), instances };
  };
  const storm = { ...no_memory, storm: { on: true, below_since_ms: null } };
  assert.deepEqual(short(given(T - 1)), []);
  assert.deepEqual(short(given(T)), ['n0 lost', 'failover web to any']);
  assert.deepEqual(short({ ...given(T), memory: storm }), ['hold', 'n0 lost', 'failover web to any']);
});

test('a new leader counts the failover timeout of an unreachable node from its own election', () => {
  const s = state({ web: { node: 'n0' } });
  const others = new Map(['n1', 'n2', 'n3', 'n4'].map((n) => heard(n)));
  assert.deepEqual(short(world(s, { heard: others, leader_since_ms: now - T + 1 })), []);
  assert.deepEqual(short(world(s, { heard: others, leader_since_ms: now - T })), [
    'n0 lost',
    'failover web to any',
  ]);
});

test('a node that may hold a longer lease gets a longer failover timeout', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s, {}, { n0: T });
  const [, before] = heard('n0', T);
  const larger = new Map([...w.heard, ['n0', { ...before, lease_ms: 10_000 }] as const]);
  assert.deepEqual(short({ ...w, heard: larger }), []);
});

test('neither the offline flag nor a missing live report is evidence for a failover', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s, {}, { n0: T - 1 });
  assert.deepEqual(short({ ...w, nodes: change(w.nodes, 'n0', { offline: true }), live: new Map() }), []);
});

test('after a reboot, guests restart on their node, or fail over if eligible and it is unreachable', () => {
  const s = {
    ...state({ web: { node: 'n0' }, file: { node: 'n0' } }),
    boots: new Map([...state({}).boots, ['n0', 2]]),
  };
  const disks = [{ uuid: 'd', dev_type: 'file', instance: 'file' } as Disk];
  const instances = toInstances(s).map(
    (i): Instance => (i.uuid === 'file' ? { ...i, disk_template: 'file', disks: ['d'] } : i),
  );
  const w = world(s, { instances, disks });
  assert.deepEqual(short(w), ['failover file to n0', 'failover web to n0']);
  const gone = world(s, { instances, disks }, { n0: 0.4 * model_ha.lease_ms });
  assert.deepEqual(short(gone), ['failover web to any'], 'its old boot is over, no need to wait for T');
});

test('a reboot causes no action until it is recorded in the Raft log', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s);
  assert.deepEqual(short({ ...w, heard: new Map([...w.heard, heard('n0', 10, 2)]) }), []);
});

test('an instance does not fail over if autorepair is off or one of its disks is unknown', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s, {}, { n0: T });
  const off = { ...w.cluster, ha: { ...model_ha, autorepair: 'off' as const } };
  assert.deepEqual(short({ ...w, cluster: off }), ['n0 lost']);
  assert.deepEqual(short({ ...w, instances: w.instances.map((i) => ({ ...i, disks: ['unknown'] })) }), [
    'n0 lost',
  ]);
});

test('an instance does not fail over while it is busy, stopped, or waiting for a retry', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s, {}, { n0: T });
  assert.deepEqual(short({ ...w, busy: new Set(['web']) }), ['n0 lost']);
  assert.deepEqual(
    short({ ...w, instances: w.instances.map((i) => ({ ...i, admin_state: 'down' as const })) }),
    ['n0 lost'],
  );
  const failed = (ago_ms: number, count: number) => ({
    ...w,
    attempts: anAttempt('web', 'down', { at_ms: now - ago_ms, count }),
  });
  assert.deepEqual(short(failed(3999, 3)), ['n0 lost']);
  assert.deepEqual(short(failed(4000, 3)), ['n0 lost', 'failover web to any']);
  assert.deepEqual(
    [0, 1, 2, 9, 10, 99].map((count) => retryDelayMs(count)),
    [0, 1000, 2000, 256_000, 300_000, 300_000],
  );
});

test('a missing guest is started if its node is healthy and has reported since the last job', () => {
  const s = state({ web: { node: 'n0' } });
  const w = world(s, { live: new Map([['n0', live()]]) });
  assert.deepEqual(short(w), ['start web']);
  assert.deepEqual(
    short({ ...w, job_ended_at_ms: new Map([['web', now - 5]]) }),
    [],
    'the report is from before',
  );
  assert.deepEqual(short({ ...w, job_ended_at_ms: new Map([['web', now - 20]]) }), ['start web']);
  assert.deepEqual(short({ ...w, live: new Map() }), [], 'no report is no news');
  assert.deepEqual(
    short({ ...w, live: new Map([['n0', live([guest('web', 'running', 0)])]]) }),
    [],
    'its node must end the old epoch first',
  );
  assert.deepEqual(short({ ...w, nodes: change(w.nodes, 'n0', { offline: true }) }), []);
  assert.deepEqual(
    short(world(s, { live: w.live }, { n0: 0.4 * model_ha.lease_ms })),
    [],
    'suspect: no new work',
  );
});

test('guests start in order of priority, at most four at a time on a node', () => {
  const names = ['a', 'b', 'c', 'd', 'e', 'f'];
  const s = state(Object.fromEntries(names.map((name) => [name, { node: 'n0' }])));
  const tags: Record<string, string[]> = { f: ['skein:priority:5'], e: ['skein:priority:-1'] };
  const w = world(s, {
    instances: toInstances(s).map((i) => ({ ...i, tags: tags[i.name] ?? [] })),
    live: new Map([['n0', live()]]),
  });
  assert.deepEqual(short(w), ['start f', 'start a', 'start b', 'start c']);
  const busy = new Set(['a', 'b', 'c']);
  assert.deepEqual(short({ ...w, busy, starting: busy }), ['start f']);
  assert.deepEqual(short({ ...w, busy }), ['start f', 'start d', 'start e'], 'other jobs use no start slot');
});

test('failovers without a target node are limited to the start slots of the healthy nodes', () => {
  const names = Array.from({ length: 20 }, (_, i) => `i${String(i).padStart(2, '0')}`);
  const s = state(Object.fromEntries(names.map((name) => [name, { node: 'n0' }])), 3);
  assert.equal(decide(world(s, {}, { n0: T })).filter((a) => kindOf(a) === 'failover').length, 8);
});

test('a lost node is returning once it is reachable, and healthy once it has been stable', () => {
  const s: ModelState = { ...state({}), health: new Map([['n0', 'lost']]) };
  assert.deepEqual(short(world(s)), ['n0 returning']);
  assert.deepEqual(short(world(s, {}, { n0: 0.4 * model_ha.lease_ms })), []);
  const returning: ModelState = { ...state({}), health: new Map([['n0', 'returning']]) };
  const calm_ms = calmMs(model_ha);
  const since = (ms: number) => ({ ...no_memory, calm_since_ms: new Map([['n0', ms]]) });
  assert.deepEqual(short(world(returning)), [], 'a new leader counts from its own beginning');
  assert.deepEqual(short(world(returning, { memory: since(now - calm_ms + 1) })), []);
  assert.deepEqual(short(world(returning, { memory: since(now - calm_ms) })), ['n0 member']);
  // The previous leader's clock may have been an hour ahead or behind, so the wall clock must not affect the
  // decision.
  for (const wall_s of [5000 - 3600, 5000 + 3600])
    assert.deepEqual(short(world(returning, { wall_s, memory: since(now - calm_ms + 1) })), []);
  for (const wall_s of [5000 - 3600, 5000 + 3600])
    assert.deepEqual(short(world(returning, { wall_s, memory: since(now - calm_ms) })), ['n0 member']);
});

test('a returning node counts as stable from when the leader sees it, and a gap resets that time', () => {
  const at = (health: Node['health'], now_ms: number, silent: Readonly<Record<string, number>> = {}) => ({
    ...world({ ...state({}), health: new Map([['n0', health]]) }, {}, silent),
    now_ms,
  });
  const calm = (memory: typeof no_memory) => memory.calm_since_ms.get('n0');
  let memory = observe(no_memory, at('member', now));
  assert.equal(calm(memory), undefined, 'as long as it is well nothing is counted');
  memory = observe(memory, at('returning', now + 1));
  memory = observe(memory, at('returning', now + 2));
  assert.equal(calm(memory), now + 1);
  memory = observe(memory, at('returning', now + 3, { n0: T }));
  assert.equal(calm(memory), undefined);
  memory = observe(memory, at('returning', now + 4));
  assert.equal(calm(memory), now + 4);
});

test('a mass failure suspends failover, except after a reboot, until the cluster has been stable', () => {
  const owners = { a: { node: 'n0' }, b: { node: 'n1' }, c: { node: 'n2' }, d: { node: 'n3', boot: 0 } };
  const s = state(owners, 7);
  const silent = { n0: T, n1: T, n2: T };
  assert.deepEqual(short(world(s, {}, silent)), ['hold', 'failover d to n3']);
  assert.deepEqual(short(world(s, {}, { n0: T, n1: T })), [
    'n0 lost',
    'n1 lost',
    'failover a to any',
    'failover b to any',
    'failover d to n3',
  ]);

  let memory = observe(no_memory, world(s, {}, silent));
  assert.equal(memory.storm.on, true);
  const later = (ms: number) => {
    const w = world(s, { now_ms: now + ms }, {});
    return { ...w, heard: new Map([...w.heard].map(([id, h]) => [id, { ...h, heard_at_ms: now + ms }])) };
  };
  memory = observe(memory, later(1000));
  assert.equal(memory.storm.on, true, 'all are back, but not for long');
  memory = observe(memory, later(1000 + calmMs(model_ha) - 1));
  assert.equal(memory.storm.on, true);
  memory = observe(memory, later(1000 + calmMs(model_ha)));
  assert.equal(memory.storm.on, false);
});

test('resuming failover by hand after a mass failure still requires evidence', () => {
  const lift = (n0: number) => lossesToLift(world(state({}, 7), {}, { n0, n1: T - 1, n2: T - 1 }));
  assert.match(String(lift(T - 1)), /cannot resume failover yet: instances may still be running on/);
  const losses = lift(T);
  assert.deepEqual(typeof losses === 'string' ? losses : losses.map(({ node }) => node), ['n0']);
});

test('hosts in a planned shutdown do not block resuming failover, and are not declared lost', () => {
  const planned = ['n0', 'n1', 'n2', 'n3', 'n4', 'n5', 'n6'];
  const failed = ['n7', 'n8', 'n9', 'n10', 'n11', 'n12', 'n13'];
  const all = world(state({}, 20), {}, Object.fromEntries([...planned, ...failed].map((uuid) => [uuid, T])));
  const disarm = (disarmed: string) => ({
    ...all,
    nodes: all.nodes.map((node) => (planned.includes(node.uuid) ? { ...node, disarmed } : node)),
  });
  assert.equal(observe(no_memory, disarm('shutdown-1')).storm.on, true);
  const losses = lossesToLift(disarm('shutdown-1'));
  assert.deepEqual(typeof losses === 'string' ? losses : losses.map(({ node }) => node), failed);
  assert.match(String(lossesToLift(disarm('by-an-operator'))), /cannot resume failover yet/);
});

test('nodes that become unreachable long after each other do not count as a mass failure', () => {
  const s = state({}, 7);
  let memory = observe(no_memory, world(s, {}, { n0: 700 }));
  const step = (ms: number, silent: string[]) => {
    const w = world(s, { now_ms: now + ms });
    memory = observe(memory, {
      ...w,
      heard: new Map(
        [...w.heard].map(([id, h]) => [
          id,
          { ...h, heard_at_ms: silent.includes(id) ? now - 5000 : now + ms },
        ]),
      ),
    });
  };
  step(calmMs(model_ha) + 1, ['n0', 'n1']);
  step(calmMs(model_ha) + 2, ['n0', 'n1', 'n2']);
  assert.equal(memory.storm.on, false);
  step(calmMs(model_ha) + 3, ['n0', 'n1', 'n2', 'n3']);
  assert.equal(memory.storm.on, true);
});

test('a guest that shut itself down is recorded as down if that is allowed, and otherwise restarted', () => {
  const s = state({ web: { node: 'n0' } });
  const base = world(s);
  const ended = (epoch: number) => {
    const seen = { ...live([]), ended: [{ uuid: 'web', epoch }] };
    return new Map([...base.live, ['n0', seen]]);
  };
  const cluster = {
    ...base.cluster,
    enabled_user_shutdown: true,
    hvparams: { [base.instances[0]!.hypervisor]: { user_shutdown: true } },
  };
  const acts = (given: Partial<HaWorld>) => decide({ ...base, ...given }).map(kindOf);
  assert.deepEqual(acts({ cluster, live: ended(1) }), ['user-down']);
  // Earlier failed starts do not change the decision.
  const attempts = anAttempt('web', 'down', { at_ms: now, count: 9 });
  assert.deepEqual(acts({ cluster, live: ended(1), attempts }), ['user-down']);
  assert.deepEqual(acts({ cluster, live: ended(0) }), ['start'], 'that was an earlier guest');
  assert.deepEqual(acts({ live: ended(1) }), ['start'], 'it is not allowed');
  assert.deepEqual(acts({ cluster: { ...cluster, enabled_user_shutdown: false }, live: ended(1) }), [
    'start',
  ]);
  assert.deepEqual(acts({ cluster, live: ended(1), busy: new Set(['web']) }), []);
});

test('a guest that was stopped for the shutdown of its host is not started until the host is back', () => {
  const s = state({ web: { node: 'n0' } });
  const base = world(s);
  const nodes = base.nodes.map((node) =>
    node.uuid === 'n0' ? { ...node, drained: true, returns: 'undrained' as const } : node,
  );
  const [web] = base.instances;
  const stopped = {
    nodes,
    instances: [{ ...web!, home: 'n0' }],
    live: new Map([...base.live, ['n0', live([])]]),
  };
  const acts = (given: Partial<HaWorld>) =>
    decide({ ...base, ...stopped, ...given }).flatMap((act) =>
      act.type === 'node-health' ? [] : [kindOf(act)],
    );
  assert.deepEqual(acts({}), []);
  const silent = new Map([...base.heard, heard('n0', 2 * T)]);
  assert.deepEqual(acts({ heard: silent }), []);
  assert.deepEqual(acts({ heard: silent, instances: [web!] }), ['failover'], 'it was not stopped for that');
  const rebooted = nodes.map((node) => (node.uuid === 'n0' ? { ...node, boot: 2 } : node));
  const back = new Map([...base.heard, heard('n0', 10, 2)]);
  assert.deepEqual(acts({ nodes: rebooted, heard: back }), ['failover'], 'there, under a new epoch');
});

test('an instance is re-created only if the policy allows and its node is offline and confirmed off', () => {
  const s = state({ i0: { node: 'n0' } });
  const disk = { uuid: 'd0', dev_type: 'file' } as Disk;
  const [instance] = toInstances(s);
  const instances: readonly Instance[] = [
    { ...instance!, disk_template: 'file', disks: ['d0'], os: 'debootstrap', guarded: false },
  ];
  const cluster = { ...toCluster(), ha: { ...model_ha, autorepair: 'reinstall' as const } };
  const word = { boot: 1, by: 'ann', time: 1, text: 'burnt down' };
  const seen = (node: Partial<Node>, more: Partial<HaWorld> = {}, silent = { n0: T }) => {
    const nodes = change(toNodes(s), 'n0', { health: 'lost', ...node });
    return short(world(s, { instances, disks: [disk], cluster, nodes, ...more }, silent));
  };
  assert.deepEqual(seen({ offline: true, word }), ['remake i0']);
  assert.deepEqual(seen({ word }), []);
  assert.deepEqual(seen({ offline: true }), []);
  assert.deepEqual(seen({ offline: true, word }, { cluster: toCluster() }), []);
  assert.deepEqual(seen({ offline: true, word }, {}, { n0: T - 1 }), []);
  const power = new Map([['n0', { boot: 1, text: 'no power' }]]);
  assert.deepEqual(seen({ offline: true }, { no_power: power as HaWorld['no_power'] & {} }), []);
  const tagged = instances.map((one) => ({ ...one, tags: ['ganeti:watcher:autorepair:failover'] }));
  assert.deepEqual(seen({ offline: true, word }, { instances: tagged }), []);
  const suspended = instances.map((one) => ({ ...one, tags: ['ganeti:watcher:autorepair:suspend'] }));
  assert.deepEqual(seen({ offline: true, word }, { instances: suspended }), []);
  const memory = { ...no_memory, storm: { on: true, below_since_ms: null } };
  assert.deepEqual(seen({ offline: true, word }, { memory }), ['hold']);
});
