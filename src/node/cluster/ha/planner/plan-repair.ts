/**
 * The repair planner: a pure function from an instance's symptoms and the cluster to the mildest step that
 * helps, or the reason why none does (docs/internals/planner.md). It only proposes. The job checks the
 * evidence and the epoch again when it changes the owner.
 */

import { attemptKey } from '../../../../config/ha/repair-attempts.ts';
import type { Job } from '../../../../config/model.ts';
import { mayInterrupt } from '../../../../ops/engine/guest-effects.ts';
import { hasStarted } from '../../../../ops/engine/job-runner.ts';
import { causeOfRepair, isUrgentRepair, opcodeOf } from '../../../../ops/engine/urgent-repairs.ts';
import { evidenceOn } from '../evidence.ts';
import { delayAfter } from '../repair/attempts.ts';
import type { Attempt } from '../world.ts';
import { hindranceOf, whyNoTarget } from './hindrances.ts';
import type { Hindrance, Remedy, Subject, Symptom } from './symptom.ts';

export type Plan = { readonly symptom: Symptom } & (
  | { readonly type: 'act'; readonly remedy: Remedy }
  /** The job keeps the remedy from being applied, and is to be canceled. */
  | { readonly type: 'stop-job'; readonly remedy: Remedy; readonly job: Job }
  | { readonly type: 'await-job'; readonly job: Job }
  /** With `is_retry`, this is the delay after an attempt. Otherwise the symptom may still pass by itself. */
  | { readonly type: 'wait'; readonly remedy: Remedy; readonly wait_ms: number; readonly is_retry: boolean }
  /** `hindrance` is null if the symptom has no remedy at present. */
  | { readonly type: 'none'; readonly hindrance: Hindrance | null }
);

/**
 * A job that stops or moves a guest on purpose gets this many leases to get a stalled guest working, before
 * it is canceled.
 */
const leases_for_other_job = 3;

/**
 * For this long, a failed remedy is followed by the next one. Later, the cause of the failure may be gone,
 * and a restart would be needless.
 */
const escalation_ms: Readonly<Record<Symptom['harm'], number>> = {
  down: Infinity,
  stalled: 45_000,
  'at-risk': 5_000,
};

const isMigration = (job: Job): boolean => opcodeOf(job) === 'OP_INSTANCE_MIGRATE';

/** Returns null if there is no symptom. */
export function planRepair(subject: Subject, symptoms: readonly Symptom[]): Plan | null {
  let first: Plan | null = null;
  for (const symptom of symptoms) {
    const plan = planFor(subject, symptom);
    if (plan.type === 'act' || plan.type === 'stop-job') return plan;
    // The job of a later symptom would be in the way of a repair that this guest needs in order to work.
    const is_under_way = plan.type === 'await-job' || (plan.type === 'wait' && plan.is_retry);
    if (is_under_way && symptom.harm !== 'at-risk') return plan;
    first ??= plan;
  }
  return first;
}

function planFor(subject: Subject, symptom: Symptom): Plan {
  const { world, instance } = subject;
  const key = attemptKey(instance.uuid, symptom.cause);
  const attempt = world.attempts.get(key);
  const lasted_ms = world.now_ms - (world.sightings?.get(key)?.since_ms ?? world.now_ms);
  const hindrances = symptom.remedies.map((remedy) => hindranceOf(subject, remedy));
  const allowed = symptom.remedies.filter((_, at) => hindrances[at] === null);
  const pending = world.jobs?.pending.get(instance.uuid);

  if (pending !== undefined && causeOfRepair(pending) === symptom.cause) {
    const at = allowed.findIndex(({ op }) => op.OP_ID === opcodeOf(pending));
    const next = allowed[at + 1];
    // Only the first attempt's limit counts from the symptom. A later one would be overdue as it began.
    const is_first = attempt === undefined || attempt.count + attempt.successes === 1;
    const spent_ms = is_first ? lasted_ms : world.now_ms - attempt.at_ms;
    return next && spent_ms >= (allowed[at]?.limit_ms ?? Infinity) && !pending.cancel_requested
      ? { type: 'stop-job', symptom, remedy: next, job: pending }
      : { type: 'await-job', symptom, job: pending };
  }

  const chosen = choose(symptom, allowed, attempt, lasted_ms, world.now_ms);
  if (chosen === null) return { type: 'none', symptom, hindrance: hindrances[0] ?? null };
  if (chosen.wait_ms > 0) return { type: 'wait', symptom, ...chosen };
  const plan = pastJobs(subject, symptom, chosen.remedy, lasted_ms);
  // A guest that is down loses nothing by an attempt, so reports that may be outdated do not hold it back.
  if (plan.type === 'await-job' || symptom.harm === 'down') return plan;
  const hindrance = whyNoTarget(subject, chosen.remedy);
  return hindrance === null ? plan : { type: 'none', symptom, hindrance };
}

/** Returns the next remedy and the time until it is due. */
function choose(
  symptom: Symptom,
  allowed: readonly Remedy[],
  attempt: Attempt | undefined,
  lasted_ms: number,
  now_ms: number,
): { readonly remedy: Remedy; readonly wait_ms: number; readonly is_retry: boolean } | null {
  const [mildest] = allowed;
  if (mildest === undefined) return null;
  const untilDue = ({ after_ms = 0 }: Remedy): number => after_ms - lasted_ms;
  const has_just_failed =
    attempt?.state === 'failed' && now_ms - attempt.at_ms <= escalation_ms[symptom.harm];
  const given_up = allowed.findIndex(({ op, limit_ms = Infinity }) =>
    attempt === undefined ? lasted_ms >= limit_ms : has_just_failed && op.OP_ID === attempt.opcode,
  );
  const next = given_up < 0 ? undefined : allowed[given_up + 1];
  if (next !== undefined && untilDue(next) <= 0) return { remedy: next, wait_ms: 0, is_retry: false };
  const retry_ms = attempt === undefined ? 0 : attempt.at_ms + delayAfter(attempt, symptom) - now_ms;
  return { remedy: mildest, wait_ms: Math.max(retry_ms, untilDue(mildest)), is_retry: retry_ms > 0 };
}

/** Decides between a remedy that is due and the other jobs of the instance. */
function pastJobs({ world, instance }: Subject, symptom: Symptom, remedy: Remedy, lasted_ms: number): Plan {
  const pending = world.jobs?.pending.get(instance.uuid);
  const holder = world.jobs?.holders.get(instance.uuid);
  const awaitJob = (job: Job): Plan => ({ type: 'await-job', symptom, job });
  const stop = (job: Job): Plan =>
    job.cancel_requested ? awaitJob(job) : { type: 'stop-job', symptom, remedy, job };
  const other = pending ?? holder?.job;
  if (other !== undefined && symptom.harm === 'at-risk') return awaitJob(other);
  if (pending !== undefined && isUrgentRepair(pending) && !isMigration(pending)) return awaitJob(pending);
  if (holder !== undefined && !mayInterrupt(holder.effect, evidenceOn(world, instance) !== null)) {
    const helps = holder.effect === 'ownership' || (remedy.step === 'migrate' && isMigration(holder.job));
    const is_overdue = symptom.harm === 'stalled' && lasted_ms >= leases_for_other_job * world.ha.lease_ms;
    return is_overdue && !helps ? stop(holder.job) : awaitJob(holder.job);
  }
  // The job engine interrupts any other holder once the repair waits for its lock.
  return pending === undefined || pending.cancel_requested ? { type: 'act', symptom, remedy } : stop(pending);
}

/** Returns the instance's repair migration if that has not started, and its symptom has passed. */
export function needlessJob(subject: Subject, symptoms: readonly Symptom[]): Job | null {
  const job = subject.world.jobs?.pending.get(subject.instance.uuid);
  if (job === undefined || hasStarted(job) || !isMigration(job) || !subject.is_observed) return null;
  return symptoms.some(({ cause }) => cause === causeOfRepair(job)) ? null : job;
}
