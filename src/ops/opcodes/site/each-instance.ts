/**
 * Runs one child job for each of several instances. The calling opcode must be declared with
 * `waits_for_jobs`, and be past its point of no return.
 */

import type { OpInput } from '../../../config/model.ts';
import { counted } from '../../../text/quantities.ts';
import { hasEnded, problemOf, submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpCanceled } from '../../engine/op-result.ts';
import { cancelWanted } from '../../maintenance/hold.ts';
import { OpError } from '../../types.ts';
import type { Chosen } from './chosen.ts';

export interface Failure {
  readonly name: string;
  readonly problem: string;
}

export interface Child extends Chosen {
  readonly job: number;
}

const batch_size = 500;
const failures_named = 5;

/** Submits a job for each instance. `instance_name` is added to each opcode that `opFor` returns. */
export async function submitEach(
  ctx: RunContext,
  step: string,
  chosen: readonly Chosen[],
  opFor: (one: Chosen) => OpInput,
  at_a_time: number,
): Promise<readonly Child[]> {
  if (await ctx.learn(`${step}-unwanted`, () => cancelWanted(ctx))) throw new OpCanceled();
  const jobs: number[] = [];
  for (let first = 0; first < chosen.length; first += batch_size) {
    const ops = chosen
      .slice(first, first + batch_size)
      .map((one) => ({ ...opFor(one), instance_name: one.name }));
    jobs.push(...(await submitChildren(ctx, `${step}-${first}`, ops, `part of job ${ctx.job}`, at_a_time)));
  }
  return chosen.map((one, at) => ({ ...one, job: jobs[at] ?? 0 }));
}

export async function cancelOpen(
  ctx: RunContext,
  step: string,
  jobs: () => readonly number[],
): Promise<void> {
  await ctx.commitNow(step, () =>
    jobs()
      .filter((job) => !hasEnded(ctx, job))
      .map((job) => ({ type: 'job-cancel', time: ctx.wall(), job, or_ended: true })),
  );
}

/**
 * Waits for the child jobs and returns their failures. If this job is canceled, the children are canceled
 * too.
 * @param what The text after "waiting for" in the progress message.
 */
export async function awaitEach(
  ctx: RunContext,
  step: string,
  children: readonly Child[],
  what: string,
): Promise<readonly Failure[]> {
  const jobs = children.map(({ job }) => job);
  const allEnded = (): boolean => jobs.every((job) => hasEnded(ctx, job));
  await ctx.until(() => allEnded() || cancelWanted(ctx), undefined, what);
  if (await ctx.learn(`${step}-canceled`, () => !allEnded())) {
    for (let first = 0; first < jobs.length; first += batch_size)
      await cancelOpen(ctx, `${step}-cancel-${first}`, () => jobs.slice(first, first + batch_size));
    await ctx.until(allEnded, undefined, 'its jobs to be canceled');
    throw new OpCanceled();
  }
  return ctx.learn(`${step}-failures`, () =>
    children.flatMap(({ name, job }) => {
      const problem = problemOf(ctx, job);
      return problem === null ? [] : [{ name, problem: `${problem} (job ${job})` }];
    }),
  );
}

/**
 * Throws one error for all failures, if there are any.
 * @param what The text after the number of instances in the message, such as "could not be sent".
 */
export async function throwFailures(
  ctx: RunContext,
  failures: readonly Failure[],
  what: string,
): Promise<void> {
  if (failures.length === 0) return;
  const lines = failures.map(({ name, problem }) => `${name}: ${problem}`);
  for (const line of lines.slice(failures_named)) await ctx.log(line, 'warning');
  const named = lines.slice(0, failures_named).join('; ');
  throw new OpError('OpExecError', `${counted(failures.length, 'instance')} ${what}: ${named}`);
}
