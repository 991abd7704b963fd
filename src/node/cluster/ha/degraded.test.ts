/**
 * Tests how nodes that report a fault are recorded as degraded (`ailing`), and when their instances are moved
 * away.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../config/defaults.ts';
import { ailingNodes } from '../../../config/ha/degraded.ts';
import { horizonMs } from '../../../config/ha/failover-timeout.ts';
import type { Instance, Node } from '../../../config/model.ts';
import { now } from '../../../config/testing/fixtures.ts';
import { aCluster, aGroup, aNode, anInstance, sceneState } from '../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { decide } from './decide.ts';
import { degradedChanges, healthySince } from './degraded.ts';
import { evidenceFor } from './evidence.ts';
import { no_memory } from './observe.ts';
import { aJob, anAttempt, onlyJob } from './testing/plans.ts';
import type { HaWorld } from './world.ts';

const minute = 60_000;
const now_ms = 1_000 * minute;
const ailing = { since: now - 120, text: 'a fan stands still' };

interface Scene {
  readonly nodes?: Readonly<Record<string, Partial<Node>>>;
  readonly instances?: readonly Instance[];
  /** The fault that each node currently reports. */
  readonly says?: Readonly<Record<string, string>>;
  readonly silent?: readonly string[];
  readonly at_ms?: number;
  readonly lasted_ms?: number;
  readonly storm?: boolean;
  readonly ended?: readonly string[];
  readonly tags?: readonly string[];
  /**
   * The error of each node's clock rate in percent. If this is set, nodes that are not listed have no error.
   */
  readonly clocks?: Readonly<Record<string, number>>;
}

/**
 * Returns a cluster of the nodes n1 to n5. By default, n1 is recorded as degraded and runs the instance web.
 */
function worldOf(scene: Scene): HaWorld {
  const given: Scene['nodes'] = scene.nodes ?? { n1: { ailing } };
  const nodes = ['n1', 'n2', 'n3', 'n4', 'n5'].map((name) => aNode(name, given[name]));
  const instances = scene.instances ?? [anInstance('web', 'n1')];
  const at_ms = scene.at_ms ?? now_ms;
  const { lease_ms, guard_slack_ms, kill_ms } = default_ha;
  const live = (node: Node): LiveNode => ({
    boot: 1,
    total_memory_mib: 1,
    free_memory_mib: 1,
    cpus: 1,
    total_disk_mib: 1,
    free_disk_mib: 1,
    os: [],
    age_ms: scene.silent?.includes(node.name) ? 2 * lease_ms : 100,
    guests: instances
      .filter(({ owner, name }) => owner.node === node.uuid && !scene.ended?.includes(name))
      .map(({ name, uuid, owner }) => ({
        name,
        uuid,
        epoch: owner.epoch,
        state: 'running',
        memory_mib: 1,
        vcpus: 1,
      })),
    ...(scene.says?.[node.name] === undefined ? {} : { ailing: scene.says[node.name]! }),
  });
  return {
    now_ms: at_ms,
    leader_since_ms: 0,
    ha: default_ha,
    nodes,
    instances,
    heard: new Map(
      nodes.map(({ uuid, name }) => {
        const heard_at_ms = at_ms - (scene.silent?.includes(name) ? 2 * lease_ms : 100);
        return [uuid, { uuid, heard_at_ms, boot: 1, lease_ms, guard_slack_ms, kill_ms }];
      }),
    ),
    live: new Map(nodes.map((node) => [node.uuid, live(node)])),
    busy: new Set(),
    attempts: new Map(),
    state: sceneState({ nodes, instances }),
    sightings: new Map(
      instances.map(({ uuid }) => [
        `${uuid}/degraded`,
        { since_ms: at_ms - (scene.lasted_ms ?? 2 * minute) },
      ]),
    ),
    wall_s: now,
    cluster: aCluster({ tags: scene.tags ?? [] }),
    groups: [aGroup()],
    disks: [],
    ...(scene.clocks === undefined
      ? {}
      : { clocks_off: new Map(nodes.map(({ uuid, name }) => [uuid, (scene.clocks?.[name] ?? 0) / 100])) }),
    memory: { ...no_memory, storm: { on: scene.storm ?? false, below_since_ms: null } },
  };
}

function nextToMigrate(world: HaWorld, changes = {}) {
  const found = decide({ ...world, ...changes }).filter(({ cause }) => cause === 'degraded');
  assert.ok(found.length <= 1);
  return found[0] ? { instance: found[0].instance, reason: found[0].reason } : null;
}

test('a node is recorded as degraded as soon as it reports a fault, and again if the text changes', () => {
  const changes = (scene: Scene) => degradedChanges(worldOf(scene), new Map());
  assert.deepEqual(changes({ nodes: {}, says: { n2: 'smoke' } }), [{ node: 'u-n2', text: 'smoke' }]);
  assert.deepEqual(changes({ nodes: {}, says: { n2: 'smoke' }, silent: ['n2'] }), [], 'an old report');
  assert.deepEqual(changes({ says: { n1: ailing.text } }), [], 'it is known');
  assert.deepEqual(changes({ says: { n1: 'fire' } }), [{ node: 'u-n1', text: 'fire' }]);
});

test('a degraded node is healthy again after ten minutes of continuous reports without a fault', () => {
  let since: ReadonlyMap<string, number> = new Map();
  const after = (minutes: number, scene: Scene = {}) => {
    const world = worldOf({ ...scene, at_ms: now_ms + minutes * minute });
    since = healthySince(since, world);
    return degradedChanges(world, since);
  };
  assert.deepEqual(after(0), []);
  assert.deepEqual(after(9.9), []);
  assert.deepEqual(after(9.95, { silent: ['n1'] }), [], 'nothing is heard');
  assert.deepEqual(after(10), []);
  assert.deepEqual(after(15, { says: { n1: ailing.text } }), [], 'it began again');
  assert.deepEqual(after(16), []);
  assert.deepEqual(after(25.9), []);
  assert.deepEqual(after(26), [{ node: 'u-n1', text: '' }]);
});

test('a clock that is off by more than 0.5 % makes its node degraded, until it is within 0.4 %', () => {
  const slow = { since: now, text: 'its clock is 0.6 % too slow', clock_off: -0.006 };
  const changes = (clocks: Scene['clocks'], scene: Scene = { nodes: {} }) => {
    const since = new Map(scene.nodes?.['n1'] === undefined ? [] : [['u-n1', 0]]);
    return degradedChanges(worldOf({ ...scene, ...(clocks ? { clocks } : {}) }), since);
  };
  assert.deepEqual(changes({ n1: -0.5 }), []);
  assert.deepEqual(changes({ n1: -0.6 }), [{ node: 'u-n1', text: slow.text, clock_off: -0.006 }]);
  assert.deepEqual(changes({ n1: 0.6 }, { nodes: {}, says: { n1: 'smoke' } }), [
    { node: 'u-n1', text: 'smoke; its clock is 0.6 % too fast', clock_off: 0.006 },
  ]);
  const nodes = { n1: { ailing: slow } };
  for (const percent of [-0.41, -0.5, -1.09]) assert.deepEqual(changes({ n1: percent }, { nodes }), []);
  assert.deepEqual(changes({ n1: -1.2 }, { nodes })[0]?.text, 'its clock is 1.2 % too slow');
  assert.deepEqual(changes(undefined, { nodes }), [], 'a new leader has not measured it yet');
  assert.deepEqual(changes({ n1: -0.39 }, { nodes }), [{ node: 'u-n1', text: '' }]);
});

test('the failover timeout is longer for a node whose clock is much too slow', () => {
  const at_ms = now_ms;
  const silentFor = (silent_ms: number, clock_off: number) => {
    const world = worldOf({ nodes: { n1: { ailing: { ...ailing, clock_off } } }, at_ms });
    const heard = new Map(world.heard).set('u-n1', {
      ...world.heard.get('u-n1')!,
      heard_at_ms: at_ms - silent_ms,
    });
    return evidenceFor({ ...world, heard }, 'u-n1')?.kind ?? null;
  };
  const T = horizonMs(default_ha, default_ha);
  assert.equal(silentFor(1.01 * T, -0.006), 'horizon');
  assert.equal(silentFor(1.2 * T, -0.2), null);
  assert.equal(silentFor(1.26 * T, -0.2), 'horizon');
  assert.equal(silentFor(2.8 * T, -0.65), null, 'it takes 2.9 times as long for all that it does');
  assert.equal(silentFor(2.9 * T, -0.65), 'horizon');
});

test('a fast clock on the leader lengthens the failover timeout, and a slow one does not shorten it', () => {
  const waited = (times: number, clock_off: number) => {
    const world = worldOf({ nodes: { n2: { ailing: { ...ailing, clock_off } } }, at_ms: now_ms });
    const heard_at_ms = now_ms - Math.ceil(times * horizonMs(default_ha, default_ha));
    const heard = new Map(world.heard).set('u-n3', { ...world.heard.get('u-n3')!, heard_at_ms });
    return evidenceFor({ ...world, heard, leader: 'u-n2' }, 'u-n3')?.kind ?? null;
  };
  assert.equal(waited(1, 0), 'horizon');
  assert.equal(waited(1.9, 1), null);
  assert.equal(waited(2, 1), 'horizon');
  assert.equal(waited(0.9, -0.5), null);
});

test('guests leave a degraded node one at a time, the highest priority first', () => {
  const instances = [
    anInstance('a', 'n1'),
    anInstance('b', 'n1', { tags: ['skein:priority:5'] }),
    anInstance('c', 'n2', { tags: ['skein:priority:9'] }),
  ];
  const next = nextToMigrate(worldOf({ instances }));
  assert.deepEqual(next, {
    instance: 'i-b',
    reason: 'node n1 is degraded: a fan stands still',
  });
  assert.equal(
    nextToMigrate(worldOf({ instances }), { jobs: onlyJob('i-b', aJob('MIGRATE', 'degraded')) }),
    null,
  );
  assert.equal(
    nextToMigrate(worldOf({ instances }), { jobs: onlyJob('i-b', aJob('MOVE_DISK'), 'none') })?.instance,
    'i-a',
  );
});

const stays: Readonly<Record<string, Scene>> = {
  'no node is degraded': { nodes: {} },
  'there is a mass failure': { storm: true },
  'the node has been degraded for less than two minutes': { lasted_ms: 119_000 },
  'the node is unreachable': { silent: ['n1'] },
  'the node is marked offline': { nodes: { n1: { ailing, offline: true } } },
  'the host is being shut down': { nodes: { n1: { ailing, drained: true, returns: 'undrained' } } },
  'many nodes are degraded at once': { nodes: { n1: { ailing }, n2: { ailing } } },
  'the guest does not run': { ended: ['web'] },
  'the instance is stopped': { instances: [anInstance('web', 'n1', { admin_state: 'down' })] },
  'the hypervisor cannot migrate': { instances: [anInstance('web', 'n1', { hypervisor: 'lxc' })] },
  'the repair policy forbids a migration': {
    instances: [anInstance('web', 'n1', { tags: ['ganeti:watcher:autorepair:fix-storage'] })],
  },
  'repair is suspended': { tags: ['ganeti:watcher:autorepair:suspend'] },
};
for (const [what, scene] of Object.entries(stays))
  test(`no guest is migrated while ${what}`, () => assert.equal(nextToMigrate(worldOf(scene)), null));

test('a repair suspension with a timestamp ends at that time', () => {
  const until = (time: number) => ({ tags: [`ganeti:watcher:autorepair:suspend:${time}`] });
  assert.equal(nextToMigrate(worldOf(until(now + 1))), null);
  assert.equal(nextToMigrate(worldOf(until(now)))?.instance, 'i-web');
});

test('a failed migration is retried after a delay that doubles up to an hour, and others go first', () => {
  const instances = [anInstance('a', 'n1'), anInstance('b', 'n1')];
  const next = (count, ago_s, changes = {}) => {
    const attempts = anAttempt('i-a', 'degraded', { count, at_ms: now_ms - 1000 * ago_s, ...changes });
    return nextToMigrate(worldOf({ instances }), { attempts })?.instance;
  };
  assert.equal(next(1, 59), 'i-b');
  assert.equal(next(1, 60), 'i-a');
  assert.equal(next(2, 119), 'i-b');
  assert.equal(next(2, 120), 'i-a');
  assert.equal(next(2, 1, { state: 'done', successes: 1 }), 'i-a');
  assert.equal(next(20, 3_599), 'i-b');
  assert.equal(next(21, 3_600), 'i-a');
});

test('degraded nodes are evacuated only if there is one, or at most a tenth of the online nodes', () => {
  const nodes = (count: number, of: number, offline = 0) =>
    Array.from({ length: of }, (_, at) =>
      aNode(`n${at}`, {
        ...(at < count ? { ailing } : {}),
        offline: at >= of - offline,
      }),
    );
  const believed = (count: number, of: number, offline = 0) => ailingNodes(nodes(count, of, offline)).size;
  assert.equal(believed(1, 1), 1);
  assert.equal(believed(2, 3), 0);
  assert.equal(believed(2, 20), 2);
  assert.equal(believed(3, 20), 0);
  assert.equal(believed(2, 20, 1), 0);
});
