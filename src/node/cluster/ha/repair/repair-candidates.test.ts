/**
 * Tests on random, changing clusters that each repair decider gives the same result for the preselected
 * candidates as for all instances.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StateView } from '../../../../config/api.ts';
import type { Command } from '../../../../config/commands.ts';
import { default_ha } from '../../../../config/defaults.ts';
import type { Disk, Instance, Node } from '../../../../config/model.ts';
import { terms_of } from '../../../../config/store/index-keys.ts';
import { Table } from '../../../../config/store/table.ts';
import {
  aCluster,
  aDisk,
  aGroup,
  aNode,
  anInstance,
  aReport,
} from '../../../../ops/testing/placement-state.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { randomFrom } from '../../../../placement/model/random.ts';
import { runAtOnce } from '../../../base/api/paced.ts';
import { backHome } from '../back-home.ts';
import { decide, no_memory } from '../decide.ts';
import type { HeardNode } from '../ha-types.ts';
import { createNodeNotes } from '../node-notes.ts';
import { noteSightings } from '../planner/diagnose.ts';
import { nodesToPowerOff } from '../power/power-off.ts';
import { anAttempt } from '../testing/plans.ts';
import type { HaWorld } from '../world.ts';
import { createRepairCandidates } from './repair-candidates.ts';

const now_ms = 10_000_000;
const names = ['a', 'b', 'c', 'd', 'e', 'f'];
const vms = Array.from({ length: 24 }, (_, at) => `vm${at}`);
const ha = { ...default_ha, power_off: 'yes', autorepair: 'reinstall' } as const;
const cluster = aCluster({ ha, feature_level: 2, enabled_user_shutdown: true });

/**
 * Returns a random, mostly healthy cluster. Each step changes one thing at random, and all other objects keep
 * their identity.
 */
function drawn(seed: number) {
  const random = randomFrom(seed);
  const pick = <T>(...of: readonly T[]): T => of[Math.floor(random() * of.length)]!;
  const seldom = (share = 0.06) => random() < share;
  const tables = {
    instances: new Table<Instance>('instances', terms_of.instances),
    disks: new Table<Disk>('disks', terms_of.disks),
  };
  const nodes = new Map<string, Node>();
  const heard = new Map<string, HeardNode>();
  const live = new Map<string, LiveNode>();

  function drawNode(name: string): void {
    const word = { boot: 1, by: 'somebody', time: 1, text: '' };
    const troubles: readonly Partial<Node>[] = [
      ...([{ health: 'lost' }, { health: 'returning' }, { returns: 'drained' }, { boot: 2 }] as const),
      { offline: true, word },
      { ailing: { since: 1, text: 'smoke' } },
    ];
    nodes.set(name, aNode(name, { boot: 1, ...(seldom(0.3) && pick(...troubles)) }));
  }
  function drawHeard(name: string): void {
    const uuid = `u-${name}`;
    const heard_at_ms = now_ms - (seldom(0.15) ? pick(5_000, 60_000, 3_600_000) : 100);
    const boot = seldom() ? 2 : nodes.get(name)!.boot;
    heard.set(uuid, { ...ha, uuid, heard_at_ms, boot });
    live.set(uuid, { ...(live.get(uuid) ?? aReport()), boot });
  }
  /**
   * Changes a node's record and its heartbeat together, because a new boot is recorded in the same pass that
   * learns of it.
   */
  function drawBoth(name: string): void {
    drawNode(name);
    drawHeard(name);
  }
  function drawReport(name: string): void {
    const owned = tables.instances.find(`owner u-${name}`);
    const guests = owned
      .filter(() => !seldom())
      .map(({ uuid, name }) => ({
        uuid,
        name,
        epoch: seldom() ? 0 : 1,
        state: seldom() ? 'shutdown' : 'running',
        memory_mib: 1,
        vcpus: 1,
      }));
    const ended = owned.filter(() => seldom(0.3)).map(({ uuid }) => ({ uuid, epoch: 1 }));
    const mirrors = owned
      .filter(() => seldom(0.3))
      .map(({ name }) => ({ disk: `d-${name}`, left_bytes: 1, problem: 'full', keeps_failing: 1 }));
    live.set(`u-${name}`, { ...live.get(`u-${name}`)!, guests, ended, mirrors });
  }
  function drawDisk(name: string): void {
    const { uuid, owner, disk_template } = tables.instances.get(`i-${name}`)!;
    const second = pick(...names.map((one) => `u-${one}`).filter((one) => one !== owner.node));
    const copies = seldom() ? [owner.node] : [owner.node, second];
    const mirror = { nodes: copies, in_sync: seldom(0.2) ? [owner.node] : copies, epoch: 1, since: 1 };
    tables.disks.put(`d-${name}`, {
      ...aDisk(name, name, 1),
      dev_type: disk_template,
      ...(disk_template === 'mirror' && { mirror: { ...mirror, ...(seldom(0.1) && { own_failed: true }) } }),
    });
    tables.instances.touch(uuid);
  }
  function drawInstance(name: string): void {
    const node = tables.instances.get(`i-${name}`)?.owner.node.slice(2) ?? pick(...names);
    const on = seldom(0.2) ? pick(...names) : node;
    const instance = anInstance(name, on, {
      owner: { node: `u-${on}`, boot: seldom() ? 1 : nodes.get(on)!.boot, epoch: 1 },
      admin_state: seldom(0.2) ? 'down' : 'up',
      disk_template: pick('sharedfile', 'file', 'mirror', 'mirror'),
      disks: [`d-${name}`],
      guarded: !seldom(0.3),
      hvparams: { user_shutdown: true },
      ...(seldom() && { home: `u-${pick(...names)}` }),
      ...(seldom() && { released: { epoch: 1, text: 'given up' } as NonNullable<Instance['released']> }),
    });
    tables.instances.put(instance.uuid, instance);
    drawDisk(name);
  }
  for (const draw of [drawNode, drawHeard]) for (const name of names) draw(name);
  for (const name of vms) drawInstance(name);
  for (const name of names) drawReport(name);

  const some = <T>(value: () => T) => new Map(vms.filter(() => seldom()).map((vm) => [`i-${vm}`, value()]));
  function step() {
    if (seldom(0.5)) pick(drawNode, drawHeard, drawBoth, drawReport, drawReport)(pick(...names));
    else pick(drawInstance, drawDisk)(pick(...vms));
    const at_ms = () => now_ms - pick(10, 100_000);
    const attempts = new Map(
      [...some(at_ms)].flatMap(([uuid, at_ms]) => [...anAttempt(uuid, pick('down', 'secondary'), { at_ms })]),
    );
    const world: HaWorld = {
      now_ms,
      leader_since_ms: 0,
      wall_s: 100_000,
      ha,
      cluster,
      groups: [aGroup()],
      heard,
      live,
      nodes: [...nodes.values()],
      instances: tables.instances.list(),
      disks: tables.disks.list(),
      unseen: new Map(seldom() ? [[`u-${pick(...names)}`, true]] : []),
      busy: new Set(some(() => true).keys()),
      attempts,
      state,
      sightings: new Map(vms.map((vm) => [`i-${vm}/degraded`, { since_ms: 0 }])),
      job_ended_at_ms: some(at_ms),
      memory: { ...no_memory, storm: { on: seldom(), below_since_ms: null } },
    };
    return world;
  }
  const state = {
    get: (table: keyof typeof tables, key: string) =>
      table === 'nodes' ? nodes.get(key.slice(2)) : tables[table]?.get(key),
    find: (table: keyof typeof tables, term: string) => tables[table].find(term),
  } as Pick<StateView, 'get' | 'find'>;
  return { state, step };
}

/** Returns the result of each decider. */
function decisions(world: HaWorld) {
  const notes: Command[] = [];
  createNodeNotes(async (command) => void notes.push(command))(world);
  const silent = world.nodes.map(({ uuid, name, boot }) => ({ uuid, name, boot, program: 'oob' }));
  return {
    actions: decide(world),
    symptoms: [...runAtOnce(noteSightings(world)).keys()],
    back: backHome(world, new Map(world.nodes.map(({ uuid }) => [uuid, now_ms - 100_000]))),
    power: nodesToPowerOff(world, silent),
    notes,
  };
}

test('the HA decisions are the same if only the repair candidates are considered', () => {
  const seen = new Set<string>();
  let [shown, all] = [0, 0];
  for (let seed = 0; seed < 150; seed++) {
    const { state, step } = drawn(seed);
    const candidates = createRepairCandidates(state);
    for (let turn = 0; turn < 40; turn++) {
      const world = step();
      const few = candidates(world, []);
      const expected = decisions(world);
      const found = decisions({ ...world, ...few });
      assert.deepEqual(found, expected, `seed ${seed}, turn ${turn}`);
      for (const [decider, said] of Object.entries(expected)) if (said.length > 0) seen.add(decider);
      for (const { type, op } of expected.actions) seen.add(op?.OP_ID.replace('OP_INSTANCE_', '') ?? type);
      shown += few.instances.length;
      all += world.instances.length;
    }
  }
  assert.equal(
    [...seen].sort().join(' '),
    'FAILOVER MIGRATE REMAKE REPLACE_DISKS SHUTDOWN STARTUP actions back hold node-health notes power symptoms',
  );
  assert.ok(shown < 0.7 * all, `${shown} of ${all} were shown`);
});
