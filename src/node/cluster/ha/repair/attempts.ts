/**
 * Pure functions that track the last attempt to repair each symptom of an instance, and the delay before the
 * next. The repair of a guest that was down has succeeded only when the guest has run for a minute, because a
 * crash loop needs the same back-off as any other failure.
 */
import { byUuid } from '../../../../config/by-uuid.ts';
import { down_cause } from '../../../../config/ha/repair-attempts.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { Instance, Job } from '../../../../config/model.ts';
import { argsHash } from '../../../../ops/engine/args-hash.ts';
import { causeOfRepair, opcodeOf } from '../../../../ops/engine/urgent-repairs.ts';
import { workingPools } from '../../../../ops/planning/node-pools.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { evidenceFor, isHealthy, isSuspect } from '../evidence.ts';
import type { HaView } from '../ha-types.ts';
import type { Backoff, Symptom } from '../planner/symptom.ts';
import type { Attempt, Attempts, HaWorld } from '../world.ts';

/** If a guest stops again within this time, its repair counts as failed. */
export const stable_ms = 60_000;
export const usual_backoff: Backoff = { first_ms: 1000, last_ms: 300_000 };
/** No delay is longer than this, and a successful repair is remembered for as long. */
export const longest_delay_ms = 3_600_000;
/**
 * Other nodes are tried after this many attempts if the start fails, or after one that took `slow_start_ms`
 * to fail.
 */
const failed_starts = 2;
const slow_start_ms = 10_000;
/**
 * Other nodes are also tried, but only once, after this many attempts in which the guest starts and soon
 * stops again.
 */
const short_runs = 3;

/** How long a symptom is left alone after its `count`th attempt. */
export function retryDelayMs(count: number, { first_ms, last_ms }: Backoff = usual_backoff): number {
  return count <= 0 ? 0 : backoffDelay(first_ms, last_ms, count - 1);
}

export function delayAfter({ state, count, successes }: Attempt, { retry, relapse }: Symptom): number {
  return state === 'failed' ? retryDelayMs(count, retry) : retryDelayMs(successes, relapse);
}

export type AttemptsView = HaView & Pick<HaWorld, 'state' | 'jobs' | 'sightings' | 'job_ended_at_ms'>;

/** Returns the attempt that a new repair job makes. */
export function attemptOf(job: Job, instance: Instance, before: Attempt | undefined, at_ms: number): Attempt {
  const cause = causeOfRepair(job);
  // Trying other nodes belongs to the start that has just failed.
  const goes_elsewhere = job.ops[0]!.input['skein_cause'] === 'does-not-start';
  // If the guest ran until its node failed, the last repair has worked. Counting such failovers would delay
  // the restart after the guest's first exit for as long as in a crash loop.
  const has_lost_node = before?.state === 'done' && opcodeOf(job) === 'OP_INSTANCE_FAILOVER';
  const earlier = before?.state === 'done' && cause !== down_cause ? 0 : (before?.count ?? 0);
  const left = goes_elsewhere ? instance.owner.node : before?.left;
  return {
    instance: instance.uuid,
    cause,
    job: job.id,
    opcode: opcodeOf(job),
    count: Math.max(1, earlier + (goes_elsewhere || has_lost_node ? 0 : 1)),
    successes: before?.successes ?? 0,
    state: 'running',
    at_ms,
    ...(left !== undefined && { left }),
  };
}

/**
 * Returns the updated attempts. It drops those that no longer matter, and those whose instance is removed or
 * should be down.
 */
export function updateAttempts(attempts: Attempts, view: AttemptsView): Map<string, Attempt> {
  const next = new Map<string, Attempt>();
  let nodes: string | null | undefined;
  for (const [key, attempt] of attempts) {
    const instance = view.state.get('instances', attempt.instance);
    if (instance?.admin_state !== 'up') continue;
    const after =
      attempt.cause === down_cause
        ? nextStart(attempt, instance, view)
        : nextAttempt(attempt, instance, view, view.sightings?.has(key) === true);
    if (after === null) continue;
    if (nodes === undefined && after.state === 'failed') nodes = nodeStatesKey(view);
    next.set(key, nodes && after.state === 'failed' ? underNodes(after, nodes, view.now_ms) : after);
  }
  return next;
}

function become(
  { nodes: _nodes, try_elsewhere: _blame, ...attempt }: Attempt,
  state: Attempt['state'],
  at_ms: number,
): Attempt {
  return { ...attempt, state, at_ms };
}

/** Returns null while the job has not ended. A job that is gone counts as canceled. */
function outcomeOf({ job: id }: Attempt, { state }: AttemptsView): Job['status'] | null {
  const job = state.get('jobs', jobKey(id));
  return job?.end_timestamp === null ? null : (job?.status ?? 'canceled');
}

/** Returns the next state of an attempt that is judged by its job, or null if it can be forgotten. */
function nextAttempt(
  attempt: Attempt,
  instance: Instance,
  view: AttemptsView,
  has_symptom: boolean,
): Attempt | null {
  const age_ms = view.now_ms - attempt.at_ms;
  switch (attempt.state) {
    case 'running': {
      const outcome = outcomeOf(attempt, view);
      if (outcome === null) return attempt;
      if (outcome !== 'success') return become(attempt, 'failed', view.now_ms);
      return { ...become(attempt, 'done', view.now_ms), successes: attempt.successes + 1 };
    }
    case 'done':
      return age_ms < longest_delay_ms ? attempt : null;
    case 'failed':
      return has_symptom || age_ms < stable_ms || seenAtMs(instance, view) === null ? attempt : null;
  }
}

/** Returns the next state of an attempt to start a guest, or null if the repair has succeeded. */
function nextStart(attempt: Attempt, instance: Instance, view: AttemptsView): Attempt | null {
  // If moving the guest has not helped, the guest itself is probably at fault, and it must not be moved from
  // node to node.
  const has_moved = (attempt.left ?? instance.owner.node) !== instance.owner.node;
  const may_move =
    attempt.opcode === 'OP_INSTANCE_STARTUP' &&
    (!has_moved || retryDelayMs(attempt.count) === usual_backoff.last_ms);
  const failed = (blames_node: boolean): Attempt => ({
    ...become(attempt, 'failed', view.now_ms),
    ...(blames_node && may_move && { try_elsewhere: true }),
  });
  // While another job may stop or start the guest, the guest's state says nothing about the repair.
  const is_held = (view.jobs?.holders.get(instance.uuid)?.effect ?? 'none') !== 'none';
  switch (attempt.state) {
    case 'running': {
      const outcome = outcomeOf(attempt, view);
      if (outcome === null) return attempt;
      if (outcome === 'success') return become(attempt, 'done', view.now_ms);
      const is_lasting = attempt.count >= failed_starts || view.now_ms - attempt.at_ms >= slow_start_ms;
      return failed(is_lasting && outcome === 'error');
    }
    case 'done': {
      const seen_ms = is_held ? null : seenAtMs(instance, view);
      if (seen_ms === null) return attempt;
      if (seen_ms - attempt.at_ms >= stable_ms) return null;
      return hasEnded(instance, view)
        ? failed(attempt.count >= short_runs && attempt.left === undefined)
        : attempt;
    }
    case 'failed':
      // If the guest runs although the repair failed, something else has started it, such as an
      // administrator.
      return !is_held && isSeenRunning(instance, view) ? become(attempt, 'done', view.now_ms) : attempt;
  }
}

/**
 * Returns when the instance's node last reported its guests, or null if it has no report, is unhealthy or has
 * rebooted.
 */
function seenAtMs(instance: Instance, view: AttemptsView): number | null {
  const owner = byUuid(view.nodes, instance.owner.node);
  const live = view.live.get(instance.owner.node);
  if (owner === undefined || live === undefined || !isHealthy(view, owner)) return null;
  return evidenceFor(view, owner.uuid, instance.owner.boot) === null ? view.now_ms - live.age_ms : null;
}

function isSeenRunning(instance: Instance, view: AttemptsView): boolean {
  const seen_ms = seenAtMs(instance, view);
  const ended_at_ms = view.job_ended_at_ms?.get(instance.uuid) ?? 0;
  if (seen_ms === null || seen_ms <= ended_at_ms) return false;
  const guests = view.live.get(instance.owner.node)?.guests ?? [];
  return guests.some(
    (guest) => guest.uuid === instance.uuid && guest.epoch === instance.owner.epoch && !awaitsStart(guest),
  );
}

/**
 * A process whose agent died before it started the CPUs stays `starting` until another start completes it.
 */
function awaitsStart({ state }: LiveNode['guests'][number]): boolean {
  return state === 'shutdown' || state === 'starting';
}

function hasEnded(instance: Instance, view: AttemptsView): boolean {
  const live = view.live.get(instance.owner.node);
  return live !== undefined && isReportedDown(instance, live, view.now_ms, view.job_ended_at_ms);
}

/**
 * Whether the node's report shows that the guest is not running. A report from before the end of the
 * instance's last job is ignored. The result is false while a guest process from an older epoch (an earlier
 * assignment of the instance to a node) exists, because its node must end that first.
 */
export function isReportedDown(
  instance: Instance,
  live: LiveNode,
  now_ms: number,
  job_ended_at_ms: ReadonlyMap<string, number> | undefined,
): boolean {
  if (live.boot !== instance.owner.boot) return false;
  const ended_at_ms = job_ended_at_ms?.get(instance.uuid);
  if (ended_at_ms !== undefined && now_ms - live.age_ms <= ended_at_ms) return false;
  const guest = live.guests.find((candidate) => candidate.uuid === instance.uuid);
  return guest === undefined || (awaitsStart(guest) && guest.epoch === instance.owner.epoch);
}

/**
 * Returns a hash that changes whenever a node fails, returns, becomes a possible target, or gains or loses
 * something that guests need. Returns null while a new leader still waits for the nodes' first reports.
 */
function nodeStatesKey(view: HaView): string | null {
  const { nodes, live } = view;
  if (nodes.some(({ uuid }) => !live.has(uuid) && !isSuspect(view, uuid))) return null;
  const states = nodes.map(({ uuid, boot, health, offline, drained, returns }) => {
    const report = live.get(uuid);
    const unmet = report?.probes?.problems.flatMap(({ unmet }) => unmet?.key ?? []) ?? [];
    const storage = [report?.shared_dir_problem, ...workingPools(report)];
    return [boot, health, offline, drained, returns, ...unmet, ...storage].join();
  });
  return argsHash('nodes', '', states).slice(0, 16);
}

/**
 * If the nodes have changed, a failed repair may be retried at once and on any node, because the cause of the
 * failure may have disappeared.
 */
function underNodes(attempt: Attempt, nodes: string, now_ms: number): Attempt {
  if ((attempt.nodes ?? nodes) === nodes) return { ...attempt, nodes };
  return { ...attempt, nodes, at_ms: now_ms - longest_delay_ms, ...(attempt.left && { left: null }) };
}
