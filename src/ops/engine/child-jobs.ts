/**
 * Lets a job submit child jobs and wait for them. Each child is submitted exactly once, even if the leader
 * changes.
 *
 * Child jobs are ordinary jobs: they take their own locks, and users can list, watch and cancel them. An
 * opcode may only wait for its children if it sets `waits_for_jobs`, which exempts it from the limit on
 * running jobs. Otherwise it could wait forever.
 */

import { isFinal } from '../../config/jobs/job-status.ts';
import { opcodeReasons, type ReasonTrail } from '../../config/jobs/reason-trail.ts';
import { jobKey } from '../../config/keys.ts';
import type { JobOp, OpInput } from '../../config/model.ts';
import { because, type ErrorInfo } from '../../errors/error-info.ts';
import { opErrorInfo, receivedInfo } from '../../errors/received.ts';
import type { RunContext } from './op-context.ts';

export interface ChildEnd {
  readonly job: number;
  /** Null if the job succeeded. Otherwise a description of the outcome for the user. */
  readonly problem: string | null;
  /** The machine-readable reason of the job's error, or `other` if it has none. */
  readonly info: ErrorInfo;
}

/**
 * How many entries of the parent's reason trail a child job inherits. The limit is needed because a thousand
 * child jobs may be submitted in a single Raft log entry.
 */
const max_inherited_reasons = 20;

/**
 * Submits one job for each element of `ops`. An element that is an array becomes one job with several
 * opcodes. The submission is atomic and happens only once. Returns the job IDs, or an empty list if the
 * submission is so old that they are no longer known.
 * @param name Must be unique within the op.
 * @param at_a_time Limits concurrency: each job depends on the job that is this many places before it.
 * @param project The UUID of a project (a tenant). The jobs are then restricted as if one of its users had
 * submitted them.
 */
export async function submitChildren(
  ctx: RunContext,
  name: string,
  ops: readonly (OpInput | readonly OpInput[])[],
  why: string,
  at_a_time: number = ops.length,
  project?: string,
): Promise<readonly number[]> {
  const request_id = `job-${ctx.job}-${ctx.op}-${name}`;
  const parent = ctx.state.get('jobs', jobKey(ctx.job));
  const inherited = parent
    ? [...parent.reason.slice(0, max_inherited_reasons), opcodeReasons(parent)[ctx.op]!]
    : [];
  const reason = [...inherited, ['skein', why, 0] as const];
  await ctx.commit(`submit-${name}`, [
    {
      type: 'job-submit',
      time: ctx.wall(),
      request_id,
      jobs: ops.map((op, at) => ({
        ops: [op].flat(),
        priority: 0,
        depends: at < at_a_time ? [] : [{ job: -at_a_time, states: ['success', 'error', 'canceled'] }],
        reason,
        ...(project !== undefined && { project }),
      })),
    },
  ]);
  return ctx.learn(`jobs-${name}`, () => ctx.state.get('requests', request_id)?.jobs ?? []);
}

/** Names the jobs of one submission in a message. Their IDs are consecutive. */
export function jobsText(ids: readonly number[]): string {
  return ids.length === 1 ? `job ${ids[0]}` : `jobs ${ids[0]} to ${ids.at(-1)}`;
}

/**
 * Returns the source (`gnt:opcode:…`) that names the parent opcode in a job's reason trail. Returns null if
 * the job was not submitted by another job.
 */
export function parentSource(reason: ReasonTrail): string | null {
  const [parent = '', last] = reason.slice(-2).map(([source]) => source);
  return last === 'skein' && parent.startsWith('gnt:opcode:') ? parent : null;
}

/**
 * Submits one child job, exactly once, and resolves with its outcome when it has ended.
 * @param name Must be unique within the op.
 * @param isEnough As soon as this returns true, the child is canceled. Its end is still awaited.
 * @param enough_ms The child is also canceled after this time. Only used together with `isEnough`.
 */
export async function runChild(
  ctx: RunContext,
  name: string,
  op: OpInput | readonly OpInput[],
  why: string,
  isEnough?: () => boolean,
  enough_ms?: number,
): Promise<ChildEnd> {
  const [job] = await submitChildren(ctx, name, [op], why);
  return awaitChild(ctx, name, job, isEnough, enough_ms);
}

/** The second half of {@link runChild}, for a job that was submitted under the same `name`. */
export async function awaitChild(
  ctx: RunContext,
  name: string,
  job: number | undefined,
  isEnough?: () => boolean,
  enough_ms?: number,
): Promise<ChildEnd> {
  if (job === undefined)
    return {
      job: 0,
      problem: 'it was submitted so long ago that its job ID is no longer known',
      info: because('other'),
    };
  if (isEnough !== undefined) {
    await ctx.until(() => hasEnded(ctx, job) || isEnough(), enough_ms, `job ${job} to end`);
    if (!(await ctx.learn(`in-time-${name}`, () => hasEnded(ctx, job))))
      await ctx.commit(`cancel-${name}`, [{ type: 'job-cancel', time: ctx.wall(), job, or_ended: true }]);
  }
  await ctx.until(() => hasEnded(ctx, job), undefined, `job ${job} to end`);
  const end = await ctx.learn(`end-${name}`, () => endOf(ctx, job));
  if (end !== null && typeof end !== 'string') return { job, ...end };
  return { job, problem: end, info: receivedInfo(null, end ?? '') };
}

/**
 * Returns the outcome of a child job, which the parent records. It is only the problem text, as in earlier
 * releases, unless the child job has stored a machine-readable reason for its error.
 */
function endOf(ctx: RunContext, job: number): Omit<ChildEnd, 'job'> | string | null {
  const problem = problemOf(ctx, job);
  const failed = ctx.state
    .get('jobs', jobKey(job))
    ?.ops.find(({ status, error }) => status === 'error' && error !== undefined);
  return failed === undefined ? problem : { problem, info: opErrorInfo(failed) };
}

/** A job that is no longer in the state also counts as ended. */
export function hasEnded(ctx: RunContext, job: number): boolean {
  const found = ctx.state.get('jobs', jobKey(job));
  return found === undefined || isFinal(found.status);
}

/** Returns why a finished job did not succeed, or null if it succeeded. */
export function problemOf(ctx: Pick<RunContext, 'state'>, job: number): string | null {
  const found = ctx.state.get('jobs', jobKey(job));
  if (found === undefined) return 'it was archived before its result was read';
  if (found.status === 'success') return null;
  const failed = found.ops.find((op) => op.status === 'error');
  return failed === undefined ? `it was ${found.status}` : errorText(failed);
}

/** Ganeti's form of an error is [class, [message, code]]. */
function errorText({ result }: JobOp): string {
  if (!Array.isArray(result) || !Array.isArray(result[1])) return JSON.stringify(result);
  return String(result[1][0]);
}
