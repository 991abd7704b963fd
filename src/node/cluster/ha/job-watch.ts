/**
 * Tracks, for each instance, the job that holds its lock and its unfinished repair jobs. Other queued jobs
 * are ignored, because repair jobs overtake them. It also records when a job may last have started or stopped
 * the guest, on this leader's clock. A node's report from before that time does not show whether the guest
 * runs.
 */
import type { StateView } from '../../../config/api.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job } from '../../../config/model.ts';
import { effectOf, lockedInstances, mayHaveStarted } from '../../../ops/engine/guest-effects.ts';
import { isRepair, isUrgentRepair } from '../../../ops/engine/urgent-repairs.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import type { GuestEffect } from '../../../ops/types.ts';
import type { HeardNode } from './ha-types.ts';

export interface Holder {
  readonly job: Job;
  readonly effect: GuestEffect;
}

/** Each collection is keyed by the UUID of the instance. */
export interface InstanceJobs {
  /** The running job that holds the instance's lock. */
  readonly holders: ReadonlyMap<string, Holder>;
  /** The latest unfinished job of automatic repair. */
  readonly pending: ReadonlyMap<string, Job>;
  /** The unfinished repair job of a guest that is not working. */
  readonly repairs: ReadonlyMap<string, Job>;
}

export interface JobWatch {
  now(): InstanceJobs;
  /**
   * Returns when a job may last have started or stopped each instance's guest, including jobs that began and
   * ended since the last call. Call it before each decision. A busy node sends reports that it collected long
   * before, so a job is treated as just ended until the node's report is from after its end.
   */
  look(now_ms: number, heard: ReadonlyMap<string, HeardNode>): ReadonlyMap<string, number>;
}

/**
 * Drops removed instances from a map that is keyed by UUID. To save time, it scans only when most keys must
 * be stale.
 */
export function forgetRemoved(state: Pick<StateView, 'get' | 'count'>, noted: Map<string, number>): void {
  if (noted.size <= 2 * state.count('instances')) return;
  for (const uuid of noted.keys()) if (!state.get('instances', uuid)) noted.delete(uuid);
}

const uuidOf = (state: StateView, ref: unknown): string =>
  state.find('instances', `name ${ref}`)[0]?.uuid ?? String(ref);

export function instanceJobs(state: StateView): InstanceJobs {
  const holders = new Map<string, Holder>();
  const repairs = new Map<string, Job>();
  const pending = new Map<string, Job>();
  for (const job of state.find('jobs', 'open')) {
    for (const name of lockedInstances(job))
      holders.set(uuidOf(state, name), { job, effect: effectOf(opcodes, state, job, name) });
    const { instance_name, skein_if_ended } = job.ops[0]!.input;
    if (skein_if_ended === true || isUrgentRepair(job)) repairs.set(uuidOf(state, instance_name), job);
    if (skein_if_ended === true || isRepair(job)) pending.set(uuidOf(state, instance_name), job);
  }
  return { holders, pending, repairs };
}

/**
 * Returns the instances that a job's parameters name. They are needed because a job that has ended no longer
 * has locks.
 */
const namedInstances = ({ ops }: Job): readonly string[] =>
  ops
    .flatMap(({ input }) => [input['instance_name'], input['instance_uuid'], input['new_name']])
    .filter((ref) => typeof ref === 'string');

export function createJobWatch(state: StateView): JobWatch {
  const ended_at_ms = new Map<string, number>();
  /**
   * For each instance, the Raft index that its node's report must reach before the report is known to be
   * newer than the job's end.
   */
  const unreported = new Map<string, number>();
  let cached: { readonly index: number; readonly jobs: InstanceJobs } | null = null;
  let looked_index: number | null = null;
  let were_open: readonly Job[] = [];
  let held_by: ReadonlyMap<string, string> = new Map();
  let highest_job = 0;

  function now(): InstanceJobs {
    if (cached?.index !== state.index) cached = { index: state.index, jobs: instanceJobs(state) };
    return cached.jobs;
  }

  /**
   * For each instance whose lock holder may have started or stopped its guest, returns a text that changes
   * when the job or its effect does.
   */
  function powerHolders(): ReadonlyMap<string, string> {
    const found = [...now().holders].filter(([uuid, { job }]) =>
      mayHaveStarted(opcodes, job, state.get('instances', uuid)?.name ?? ''),
    );
    return new Map(found.map(([uuid, { job, effect }]) => [uuid, `${job.id} ${effect}`]));
  }

  function endedJobs(): readonly Job[] {
    const all = state.list('jobs');
    const fresh = all.slice(all.findLastIndex((job) => job.id <= highest_job) + 1);
    const known = were_open.flatMap(({ id }) => state.get('jobs', jobKey(id)) ?? []);
    for (const job of fresh) highest_job = Math.max(highest_job, job.id);
    were_open = state.find('jobs', 'open');
    return [...known, ...fresh].filter((job) => job.end_timestamp !== null);
  }

  function noteEnds(now_ms: number): void {
    function ended(uuid: string): void {
      ended_at_ms.set(uuid, now_ms);
      unreported.set(uuid, state.index);
    }
    looked_index = state.index;
    const before = held_by;
    held_by = powerHolders();
    for (const uuid of [...before.keys(), ...held_by.keys()])
      if (before.get(uuid) !== held_by.get(uuid)) ended(uuid);
    for (const job of endedJobs())
      for (const ref of namedInstances(job)) if (mayHaveStarted(opcodes, job, ref)) ended(uuidOf(state, ref));
    forgetRemoved(state, ended_at_ms);
  }

  function look(now_ms: number, heard: ReadonlyMap<string, HeardNode>): ReadonlyMap<string, number> {
    if (looked_index !== state.index) noteEnds(now_ms);
    for (const [uuid, index] of unreported) {
      const { report_index = index } = heard.get(state.get('instances', uuid)?.owner.node ?? '') ?? {};
      if (report_index < index) ended_at_ms.set(uuid, now_ms);
      else unreported.delete(uuid);
    }
    return ended_at_ms;
  }

  return { now, look };
}
