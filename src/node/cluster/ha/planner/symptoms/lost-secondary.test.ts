/** Tests which secondary replicas automatic repair replaces, when it does so, and how many at a time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../../../config/defaults.ts';
import type { Disk, DiskMirror, Instance, Node } from '../../../../../config/model.ts';
import {
  cluster,
  group,
  instanceAdd,
  node,
  stateWith,
  three_nodes,
} from '../../../../../config/testing/fixtures.ts';
import { sceneState } from '../../../../../ops/testing/placement-state.ts';
import { decide } from '../../decide.ts';
import { no_memory } from '../../observe.ts';
import { aJob, anAttempt, onlyJob } from '../../testing/plans.ts';
import type { HaWorld } from '../../world.ts';

const minute = 60_000;
const now_ms = 100 * minute;

interface Scene {
  readonly silent_ms?: number;
  readonly owner_silent_ms?: number;
  readonly led_ms?: number;
  readonly storm?: boolean;
  readonly patience_ms?: number;
  /** The names of mirrored instances on node-1 whose secondary replicas are on node-2. */
  readonly instances?: readonly string[];
  readonly mirror?: Partial<DiskMirror>;
  readonly instance?: Partial<Instance>;
  readonly second?: Partial<Node>;
  readonly others?: Partial<Node>;
  /**
   * Set if the primary node reports that the secondary replica keeps failing. The value is the `mirror.since`
   * of that pair of replicas.
   */
  readonly keeps_failing?: number;
  readonly runs?: boolean;
  readonly jobs?: HaWorld['jobs'];
  readonly attempts?: HaWorld['attempts'];
}

/** Returns the replacements that repair wants in a cluster of five nodes, in which node-2 is unreachable. */
function wantedIn(scene: Scene): readonly string[] {
  const nodes = [1, 2, 3, 4, 5].map(
    (at): Node => ({
      ...node,
      uuid: `node-${at}`,
      name: `node${at}`,
      ...(at === 2 ? scene.second : at > 2 ? scene.others : {}),
    }),
  );
  const like = stateWith(...three_nodes, instanceAdd('web')).list('instances')[0]!;
  const instances = (scene.instances ?? ['web']).map(
    (name): Instance => ({
      ...like,
      uuid: name,
      name,
      disks: [`disk-${name}`],
      disk_template: 'mirror',
      admin_state: 'up',
      ...scene.instance,
    }),
  );
  const mirror = { nodes: ['node-1', 'node-2'], in_sync: ['node-1'], epoch: 3, since: 1, ...scene.mirror };
  const disks = instances.map(
    (one) => ({ uuid: `disk-${one.name}`, instance: one.uuid, mirror }) as unknown as Disk,
  );
  const { lease_ms, guard_slack_ms, kill_ms } = default_ha;
  const silence = (at: number) =>
    at === 1 ? (scene.silent_ms ?? 10 * minute) : at === 0 ? (scene.owner_silent_ms ?? 100) : 100;
  const guests = instances.map(({ uuid, name, owner }) => ({
    uuid,
    name,
    epoch: owner.epoch,
    state: scene.runs === false ? 'shutdown' : 'running',
    memory_mib: 1,
    vcpus: 1,
  }));
  const world: HaWorld = {
    now_ms,
    leader_since_ms: now_ms - (scene.led_ms ?? 60 * minute),
    ha: { ...default_ha, fix_storage_after_ms: scene.patience_ms ?? 10 * minute },
    nodes,
    instances,
    heard: new Map(
      nodes.map(({ uuid }, at) => [
        uuid,
        { uuid, heard_at_ms: now_ms - silence(at), boot: 1, lease_ms, guard_slack_ms, kill_ms },
      ]),
    ),
    live: new Map([
      [
        'node-1',
        {
          boot: 1,
          total_memory_mib: 1,
          free_memory_mib: 1,
          cpus: 1,
          total_disk_mib: 1,
          free_disk_mib: 1,
          guests,
          os: [],
          age_ms: 10,
          mirrors: [
            { disk: 'disk-web', left_bytes: 1, problem: 'full', keeps_failing: scene.keeps_failing ?? 0 },
          ],
        },
      ],
    ]),
    busy: new Set(),
    attempts: scene.attempts ?? new Map(),
    jobs: scene.jobs,
    state: sceneState({ nodes, instances, disks }),
    wall_s: 1_700_000_000,
    cluster,
    groups: [group],
    disks,
    memory: { ...no_memory, storm: { on: scene.storm ?? false, below_since_ms: null } },
  };
  return decide(world)
    .filter(({ cause }) => cause === 'secondary')
    .map(({ instance }) => instance);
}

const gets: Readonly<Record<string, Scene>> = {
  'if the secondary node has been unreachable for ten minutes': {},
  'after the configured delay': { silent_ms: 3 * minute, patience_ms: 3 * minute },
  'even if the unreachable replica is recorded as in sync': { mirror: { in_sync: ['node-1', 'node-2'] } },
  'if the policy allows only fix-storage': {
    instance: { tags: ['ganeti:watcher:autorepair:fix-storage'] },
  },
  'if the replica keeps failing on a reachable host': { silent_ms: 100, keeps_failing: 1 },
  'if the host has stayed off after shutdowns ended the quorum': { second: { disarmed: 'shutdown-1' } },
  'if the disk has no secondary': { mirror: { nodes: ['node-1'] } },
  'once the delay after a failure has passed': {
    attempts: anAttempt('web', 'secondary', { count: 3, at_ms: now_ms - 4_000 }),
  },
};
for (const [what, scene] of Object.entries(gets))
  test(`a new secondary is created ${what}`, () => assert.deepEqual(wantedIn(scene), ['web']));

const not: Readonly<Record<string, Scene>> = {
  'for a host that may only be rebooting': { silent_ms: 10 * minute - 1 },
  'before the failover timeout, despite a shorter delay': { silent_ms: 10_000, patience_ms: 0 },
  'by a leader that has led for less than the delay': { led_ms: 10 * minute - 1 },
  'for a host that is back': { silent_ms: 100 },
  'for the failures of a former replica': { silent_ms: 100, keeps_failing: 1, mirror: { since: 3 } },
  'in place of a doubted replica whose primary has failed': { mirror: { doubted: true, own_failed: true } },
  'while an administrator has disarmed HA': { second: { disarmed: 'work' } },
  'during a mass failure': { storm: true },
  'while the primary node is unreachable': { owner_silent_ms: 5_000 },
  'for an instance that is owned under an earlier boot': {
    instance: { owner: { node: 'node-1', boot: 0, epoch: 1 } },
  },
  'for a stopped instance': { instance: { admin_state: 'down' } },
  'for a guest that does not run': { runs: false },
  'for an instance that a job works on': { jobs: onlyJob('web', aJob('MOVE_DISK'), 'none') },
  'for an instance whose repair is suspended': { instance: { tags: ['ganeti:watcher:autorepair:suspend'] } },
  'if every other node is drained': { others: { drained: true } },
  'if every other node still has a stale replica': { mirror: { stale: ['node-3', 'node-4', 'node-5'] } },
  'while an earlier replacement runs': { jobs: onlyJob('web', aJob('REPLACE_DISKS', 'secondary')) },
  'soon after a failure': {
    attempts: anAttempt('web', 'secondary', { count: 3, at_ms: now_ms - 3_999 }),
  },
};
for (const [what, scene] of Object.entries(not))
  test(`no new secondary is created ${what}`, () => assert.deepEqual(wantedIn(scene), []));

test('at most two secondaries are rebuilt from one node at a time, including running jobs', () => {
  const instances = ['a', 'b', 'c', 'd'];
  assert.deepEqual(wantedIn({ instances }), ['a', 'b']);
  const jobs = onlyJob('d', aJob('REPLACE_DISKS', 'secondary'));
  assert.deepEqual(wantedIn({ instances, jobs }), ['a']);
});
