/**
 * The schema and parser of scenario.json: a cluster, a sequence of steps, and the expected results. Parsing
 * is strict. An unknown key is an error, because a misspelled expectation would otherwise always pass.
 */

import { z } from 'zod';
import { ceph_cuts } from '../cluster/host/ceph-paths.ts';
import { device_faults } from '../cluster/host/devices.ts';
import { absence_causes } from '../cluster/host/missing-agent.ts';
import { partial_faults } from '../cluster/host/partial-faults.ts';
import { replica_changes } from '../cluster/host/replica-ages.ts';
import { slow_verbs } from '../cluster/host/slow-steps.ts';
import { storage_faults } from '../cluster/host/stalled-storage.ts';
import { timed_kinds } from '../cluster/oracles/lifetimes.ts';

/** Directions of links, such as `n1>n2 n2>n1`. `all` means both directions between all hosts. */
const ways = z.string().regex(/^(all|(\w+>\w+)( \w+>\w+)*)$/);
const host = z.string().min(1);
const request = z.string().regex(/^[\w.:-]{8,}$/);
const disk = z.exactOptional(z.string());
const ms = z.number().positive();
const op = z.looseObject({ OP_ID: z.string() });

/**
 * An action of sim/cluster/acts.ts, in which a host may also be named `leader`. In addition, `isolate` cuts a
 * host off from all others in both directions, and `rejoin` undoes that.
 */
const act = z.discriminatedUnion('do', [
  z.strictObject({
    do: z.enum([
      'power-off',
      'shut-down',
      'planned-shutdown',
      'power-on',
      'lose',
      'wipe',
      'back-up',
      'restore',
      'kill-agent',
      'kill-keeper',
      'end-guest',
      'shut-guest',
      'power-off-guest',
    ]),
    host,
  }),
  z.strictObject({ do: z.enum(['isolate', 'rejoin']), host }),
  z.strictObject({
    do: z.enum([
      'freeze-agent',
      'freeze-keeper',
      'freeze-host',
      'block-kills',
      'block-freezes',
      'congest-drbd',
      'reload',
    ]),
    host,
    ms,
  }),
  z.strictObject({ do: z.literal('agent-away'), host, ms, cause: z.enum(absence_causes) }),
  z.strictObject({ do: z.enum(['cut', 'heal']), ways }),
  z.strictObject({ do: z.enum(['unplug', 'plug']), network: z.enum(['primary', 'secondary']), hosts: host }),
  z.strictObject({ do: z.literal('slow-disk'), host, times: z.number().min(1) }),
  z.strictObject({
    do: z.literal('delays'),
    delays: z.strictObject({ least_ms: z.number().min(0), mean_ms: z.number().min(0) }).nullable(),
  }),
  z.strictObject({ do: z.literal('disk-errors'), host, on: z.boolean() }),
  z.strictObject({
    do: z.literal('copy-errors'),
    host,
    on: z.boolean(),
    keeps: z.exactOptional(z.boolean()),
    pauses: z.exactOptional(z.boolean()),
    sync_ms: z.exactOptional(z.number()),
  }),
  z.strictObject({ do: z.literal('replicas'), host, change: z.enum(replica_changes), disk }),
  z.strictObject({ do: z.literal('damage-replica'), host, instance: z.string() }),
  z.strictObject({ do: z.literal('volumes-vanish'), host, on: z.boolean(), disk }),
  z.strictObject({ do: z.literal('ceph-path'), host, fault: z.enum(ceph_cuts).nullable() }),
  z.strictObject({ do: z.literal('dead-osd'), on: z.boolean() }),
  z.strictObject({ do: z.literal('stall-storage'), host, fault: z.enum(storage_faults).nullable() }),
  z.strictObject({ do: z.literal('disk-room'), host, bytes: z.number().min(0).nullable() }),
  z.strictObject({ do: z.literal('disk-rot'), host, at: z.number().min(0).max(1) }),
  z.strictObject({ do: z.literal('start-errors'), host, on: z.boolean() }),
  z.strictObject({ do: z.literal('partial-fault'), host, fault: z.nullable(z.enum(partial_faults)) }),
  z.strictObject({ do: z.literal('slow-volume'), host, call: z.enum(['info', 'remove', 'forget']), ms }),
  z.strictObject({
    do: z.literal('device-fault'),
    host,
    address: z.string(),
    fault: z.enum(device_faults).nullable(),
  }),
  z.strictObject({ do: z.literal('slow-release'), host, ms: z.number().min(0) }),
  z.strictObject({ do: z.literal('board'), host, stuck: z.boolean() }),
  z.strictObject({ do: z.literal('ail'), host, text: z.string() }),
  z.strictObject({ do: z.literal('step-clock'), host, ms: z.number() }),
  z.strictObject({ do: z.literal('wrong-clock'), host, years: z.number() }),
  z.strictObject({ do: z.literal('issue'), host, kind: z.enum(timed_kinds), for_s: z.number().min(1) }),
  z.strictObject({ do: z.literal('clock-rate'), host, rate: z.number().min(0.1).max(10) }),
  z.strictObject({ do: z.literal('install'), host, level: z.number().int().min(1) }),
  z.strictObject({ do: z.literal('transfer'), host, to: host.optional() }),
  z.strictObject({ do: z.literal('submit'), request, ops: z.array(op), by: host.optional() }),
  z.strictObject({ do: z.literal('cancel'), request, host }),
  z.strictObject({ do: z.literal('hold'), request, host, why: z.string().min(1).nullable() }),
  z.strictObject({ do: z.literal('registers'), clients: z.number().int().min(1).max(100), every_ms: ms }),
  z.strictObject({ do: z.literal('join'), again: z.exactOptional(host) }),
  z.strictObject({ do: z.literal('readdress'), host, ip: z.ipv4() }),
  z.strictObject({ do: z.literal('renumber') }),
  z.strictObject({ do: z.literal('clone'), host, machine_id: z.exactOptional(z.string()) }),
  z.strictObject({ do: z.enum(['remove-clone', 'replace-machine']), host }),
  z.strictObject({ do: z.literal('reinstall'), host, blank: z.exactOptional(z.boolean()) }),
  z.strictObject({ do: z.literal('readd'), host, unconfirmed: z.exactOptional(z.boolean()) }),
  z.strictObject({ do: z.literal('mend') }),
  z.strictObject({ do: z.literal('drill-partial') }),
  z.strictObject({ do: z.literal('drill-host'), host }),
  z.strictObject({ do: z.literal('drill-guest'), instance: z.string() }),
  z.strictObject({ do: z.literal('reliable-guests'), on: z.boolean() }),
  z.strictObject({ do: z.literal('slow-steps'), verbs: z.array(z.enum(slow_verbs)), ms: z.number().min(0) }),
  z.strictObject({ do: z.literal('hooks'), hooks: z.array(z.string()) }),
  z.strictObject({ do: z.literal('recover'), host, off: z.array(host).default([]) }),
  z.strictObject({ do: z.literal('word'), host, node: host }),
  z.strictObject({ do: z.literal('vouch'), host, node: host }),
  z.strictObject({ do: z.literal('disarm'), host, for_s: z.number().int().min(1) }),
  z.strictObject({ do: z.literal('arm'), host }),
  z.strictObject({
    do: z.literal('cluster-shutdown'),
    host,
    timeout_s: z.int().min(0),
    back_ms: z.number().min(0),
  }),
  z.strictObject({ do: z.literal('follow'), host }),
  z.strictObject({
    do: z.literal('store-fault'),
    host,
    store: z.enum(['image', 'journal']),
    code: z.enum(['EIO', 'ENOSPC']).nullable(),
  }),
]);

/** A list of conditions in the syntax of conditions.ts. */
const words = z.array(z.string()).readonly();

const step = z.union([
  /**
   * Performs an action `at_s` seconds after the setup has finished, or `after_s` seconds after the previous
   * step. With neither, it is performed at once.
   */
  z.strictObject({ at_s: z.number().min(0).optional(), after_s: z.number().min(0).optional(), act }),
  /** Waits until all these conditions hold. With `at_once`, they are checked after every event. */
  z.strictObject({
    until: words,
    within_s: z.number().min(0).default(60),
    at_once: z.exactOptional(z.boolean()),
  }),
  /** Calls a method of a host's API: its answer, as JSON, must contain each text of `says`. */
  z.strictObject({
    at_s: z.number().min(0).optional(),
    after_s: z.number().min(0).optional(),
    ask: z.string(),
    host,
    params: z.record(z.string(), z.unknown()).default({}),
    says: z.array(z.string().min(1)).min(1),
  }),
]);

const chance = z.number().min(0).max(1);
const count_of = z.number().int().min(1);

const cluster = z.strictObject({
  nodes: z.number().int().min(1).max(40),
  /** The seed for everything that the scenario does not specify. */
  seed: z.number().int().min(0),
  lease: z.enum(['default', 'scaled']).default('scaled'),
  drift: chance.default(0),
  candidate_pool_size: z.number().int().min(1).default(7),
  postcopy: z.boolean().default(false),
  /** DRBD is enabled, and instances on two nodes use it. */
  drbd: z.boolean().default(false),
  delays: z
    .strictObject({ least_ms: z.number(), mean_ms: z.number() })
    .default({ least_ms: 0.1, mean_ms: 0.3 }),
  habits: z
    .strictObject({
      sync_ms: z.number().default(1),
      pipe_ms: z.number().default(0.1),
      deaf_guests: chance.default(0),
      mute_monitors: chance.default(0),
      master_ip_fails: chance.default(0),
      master_ip_hangs: chance.default(0),
      os_fails: chance.default(0),
      start_fails: chance.default(0),
      migrations_fail: chance.default(0),
      oob_fails: chance.default(0),
      late_writes: z.exactOptional(z.number()),
      watchdog_ms: z.exactOptional(ms),
      no_machine_ids: z.exactOptional(z.boolean()),
      old_keepers: z.exactOptional(z.boolean()),
      two_networks: z.exactOptional(z.boolean()),
      has_bridges: z.exactOptional(z.boolean()),
      drbd_own_network: z.exactOptional(z.boolean()),
      raft_limits: z.exactOptional(
        z.strictObject({
          compaction: z.strictObject({ every_entries: count_of, keep_entries: count_of }),
          transfer: z.strictObject({ chunk_bytes: count_of, window: count_of }),
        }),
      ),
    })
    .prefault({}),
});

/** An exact count, or a range `[min, max]`. */
const count = z.union([z.number().int(), z.tuple([z.number().int(), z.number().int()])]);

const scenario = z.strictObject({
  cluster,
  /**
   * The instances that are created and started before the first step, each with its node. Their disks are on
   * shared storage, or replicated if the node is given as `n1:n2`.
   */
  instances: z.record(z.string(), z.string()).default({}),
  /**
   * Disables the check that no guest runs twice. Set it if a host without a watchdog is frozen beyond the
   * failover timeout, because its guests then briefly run again.
   */
  unfenced: z.boolean().default(false),
  steps: z.array(step),
  /** The time that passes after the last step. */
  rest_s: z.number().min(0).default(0),
  /**
   * Whether all faults are ended after that, and the cluster must converge. Otherwise the final state is
   * checked as it is.
   */
  heal: z.boolean().default(true),
  /** The conditions that must hold at the end. */
  expect: words.default([]),
  /** The conditions that must not hold at any time between the first step and the end. */
  never: words.default([]),
  /** How often each named fault or rare state (sim/cluster/mark-names.ts) must occur over the whole run. */
  counts: z.record(z.string(), count).default({}),
  /** The kinds of timeline entries that the log shows in addition to the steps. */
  log: z
    .array(z.enum(['leader', 'node', 'guest', 'cpus', 'job']))
    .default(['leader', 'node', 'guest', 'cpus', 'job']),
});

export type Scenario = z.output<typeof scenario>;
export type ScenarioInput = z.input<typeof scenario>;
export type Step = Scenario['steps'][number];
export type ScenarioAct = z.output<typeof act>;
/** @throws Error that names the invalid key. */
export function parseScenario(text: string): Scenario {
  const result = scenario.safeParse(JSON.parse(text));
  if (result.success) return result.data;
  throw new Error(`scenario.json: ${z.prettifyError(result.error)}`);
}
