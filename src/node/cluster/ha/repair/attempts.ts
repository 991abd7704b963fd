/**
 * Pure functions that track the outcome of each instance's repair, and when it may be retried. A repair has
 * succeeded only when the guest has run for a minute. A guest that stops right after a successful job is in a
 * crash loop, which needs the same back-off as any other failure.
 */
import { byUuid } from '../../../../config/by-uuid.ts';
import { faultOn } from '../../../../config/disks/generations.ts';
import type { Disk, Instance, Job } from '../../../../config/model.ts';
import { primaryStall } from '../../../../ops/opcodes/disk/stalled-storage.ts';
import { workingPools } from '../../../../ops/planning/node-pools.ts';
import type { LiveNode } from '../../../../ops/types.ts';
import { backoffDelay } from '../../../../runtime/backoff.ts';
import { evidenceFor, isHealthy } from '../evidence.ts';
import type { HaView } from '../ha-types.ts';

/** If a guest stops again within this time, its repair counts as failed. */
export const stable_ms = 60_000;
const first_retry_ms = 1000;
const last_retry_ms = 300_000;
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

/** How long an instance is left alone after its `count`th failure in a row: 1 s doubling to 5 min. */
export function retryDelayMs(count: number): number {
  return count <= 0 ? 0 : backoffDelay(first_retry_ms, last_retry_ms, count - 1);
}

/**
 * The last repair of an instance. `at_ms` is when it entered its `state`, on the leader's clock, or -Infinity
 * after {@link withoutDelays}.
 */
export interface Attempt {
  readonly job: number;
  /** Attempts in a row, this one included, of which none has succeeded yet. */
  readonly count: number;
  /**
   * In `running`, the job has not ended. In `started`, the guest was started but has not yet run for
   * `stable_ms`.
   */
  readonly state: 'running' | 'started' | 'failed';
  readonly at_ms: number;
  /** True if the job starts the guest on its current node. */
  readonly is_in_place?: true;
  /**
   * The node from which an attempt in this series last tried to move the guest, because the guest did not
   * start there. Null if the states of the nodes have changed since.
   */
  readonly left?: string | null;
  /** See {@link HaView.failures}. */
  readonly try_elsewhere?: boolean;
}

export type Attempts = ReadonlyMap<string, Attempt>;

export interface AttemptsView extends Omit<HaView, 'failures'> {
  readonly job_ended_at_ms: ReadonlyMap<string, number>;
  readonly disks?: readonly Disk[];
  /** Returns undefined if the job is no longer in the replicated state. */
  job(id: number): Job | undefined;
}

/**
 * Returns the updated attempts. It drops those that succeeded, and those whose instance is removed or should
 * be down.
 */
export function updateAttempts(attempts: Attempts, view: AttemptsView): Attempts {
  if (attempts.size === 0) return attempts;
  const next = new Map<string, Attempt>();
  for (const [uuid, attempt] of attempts) {
    const instance = byUuid(view.instances, uuid);
    if (instance === undefined || instance.admin_state !== 'up') continue;
    const after = nextAttempt(attempt, instance, view);
    if (after !== null) next.set(uuid, after);
  }
  return next;
}

/** Returns the attempt's next state, or null if the repair has succeeded. */
function nextAttempt(attempt: Attempt, instance: Instance, view: AttemptsView): Attempt | null {
  const become = (state: Attempt['state']): Attempt => ({ ...attempt, state, at_ms: view.now_ms });
  // If moving the guest has not helped, the guest itself is probably at fault, and it must not be moved from
  // node to node.
  const has_moved = (attempt.left ?? instance.owner.node) !== instance.owner.node;
  const may_move =
    attempt.is_in_place === true && (!has_moved || retryDelayMs(attempt.count) === last_retry_ms);
  const failed = (blames_node: boolean): Attempt => ({
    ...become('failed'),
    ...(blames_node && may_move && { try_elsewhere: true }),
  });
  switch (attempt.state) {
    case 'running': {
      const job = view.job(attempt.job);
      if (job !== undefined && job.end_timestamp === null) return attempt;
      if (job?.status === 'success') return become('started');
      const is_lasting = attempt.count >= failed_starts || view.now_ms - attempt.at_ms >= slow_start_ms;
      return failed(is_lasting && job?.status === 'error');
    }
    case 'started': {
      // Another job may stop or start the guest, so the guest's state says nothing about the repair
      // meanwhile.
      if (view.busy.has(instance.uuid)) return attempt;
      const seen_ms = seenAtMs(instance, view);
      if (seen_ms === null) return attempt;
      if (seen_ms - attempt.at_ms >= stable_ms) return null;
      return hasEnded(instance, view)
        ? failed(attempt.count >= short_runs && attempt.left === undefined)
        : attempt;
    }
    case 'failed':
      // This repair must move the guest off a failed disk replica, so a guest that still runs there is no
      // success.
      for (const uuid of instance.disks) {
        const mirror = byUuid(view.disks ?? [], uuid)?.mirror;
        if (mirror?.own_failed || faultOn(mirror, instance.owner.node)) return attempt;
      }
      if (primaryStall(instance, view.live.get(instance.owner.node)) !== undefined) return attempt;
      // If the guest runs although the repair failed, something else has started it, such as an
      // administrator.
      return !view.busy.has(instance.uuid) && isSeenRunning(instance, view) ? become('started') : attempt;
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
  const ended_at_ms = view.job_ended_at_ms.get(instance.uuid) ?? 0;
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
 * Returns a text that changes whenever a node fails, returns, becomes a possible target, or gains or loses
 * something that guests need.
 */
export const nodeStatesKey = ({ nodes, live }: Pick<HaView, 'nodes' | 'live'>): string =>
  nodes
    .map(({ uuid, boot, health, offline, drained, returns }) => {
      const report = live.get(uuid);
      const unmet = report?.probes?.problems.flatMap(({ unmet }) => unmet?.key ?? []) ?? [];
      const storage = [report?.shared_dir_problem, ...workingPools(report)];
      return [boot, health, offline, drained, returns, ...unmet, ...storage].join();
    })
    .join(' ');

/**
 * Allows every failed repair to be retried at once and on any node, because the cause of the failure may have
 * disappeared or changed.
 */
export function withoutDelays(attempts: Attempts): Map<string, Attempt> {
  return new Map(
    [...attempts].map(([uuid, attempt]) => [
      uuid,
      attempt.state === 'failed'
        ? { ...attempt, at_ms: -Infinity, ...(attempt.left && { left: null }) }
        : attempt,
    ]),
  );
}

/** Returns the failed attempts, which are the only ones for which the repair decider applies a back-off. */
export function failuresOf(attempts: Attempts): HaView['failures'] {
  return new Map([...attempts].filter(([, attempt]) => attempt.state === 'failed'));
}
