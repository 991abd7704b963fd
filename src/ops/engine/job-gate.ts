/**
 * Pure checks that a job must pass before it requests its locks: its opcodes can be parsed, and the jobs that
 * it depends on have ended with the required status.
 */

import type { StateView } from '../../config/api.ts';
import { jobKey, meta_key, stepKey } from '../../config/keys.ts';
import type { Job, OpInput } from '../../config/model.ts';
import { infoOf } from '../../errors/error-info.ts';
import { isPlan } from '../planning/choices.ts';
import { type Opcode, OpError } from '../types.ts';
import { verbTraits } from '../verbs/node-verbs.ts';
import { isFinal } from './job-runner.ts';
import { type LockWish, mergeLocks } from './locks.ts';

export type Gate =
  | { readonly type: 'open' }
  | { readonly type: 'wait'; readonly job: number }
  | { readonly type: 'never'; readonly error: OpError };

/** Checks whether the jobs that this job depends on have ended with the required status. */
export function dependencyGate(state: StateView, job: Job): Gate {
  for (const { job: wanted, states } of job.depends) {
    const other = state.get('jobs', jobKey(wanted));
    if (!other) {
      const was_there = wanted < (state.get('meta', meta_key)?.next_job ?? 1);
      // The dependency has been archived, so it has ended. That is enough if no particular status is
      // required.
      if (was_there && states.length === 0) continue;
      const what = was_there ? 'has been archived, so its result is unknown' : 'does not exist';
      return never(`job ${job.id} depends on job ${wanted}, which ${what}`);
    }
    if (!isFinal(other.status)) return { type: 'wait', job: wanted };
    if (states.length > 0 && !states.includes(other.status)) {
      return never(
        `job ${job.id} depends on job ${wanted} ending as ${states.join(' or ')}; it ended as ${other.status}`,
      );
    }
  }
  return { type: 'open' };
}

function never(message: string): Gate {
  return { type: 'never', error: new OpError('OpPrereqError', message, 'wrong_state') };
}

/**
 * Validates the opcodes of a submission without running them, so that bad input is refused before it is
 * queued. Throws an {@link OpError} that names the operation, the parameter, its value and what was expected.
 */
export function checkOps(opcodes: ReadonlyMap<string, Opcode<unknown>>, ops: readonly OpInput[]): void {
  ops.forEach((input, position) => {
    const opcode = opcodes.get(input.OP_ID);
    const which = ops.length > 1 ? `operation ${position + 1}: ` : '';
    if (!opcode) {
      throw new OpError(
        'OpPrereqError',
        `${which}${JSON.stringify(input.OP_ID)} is not an operation that this cluster supports`,
        'wrong_input',
      );
    }
    try {
      opcode.parse(input);
    } catch (error) {
      if (!(error instanceof OpError) || which === '') throw error;
      throw new OpError(error.kind, which + error.message, error.ecode, infoOf(error));
    }
  });
}

/** Returns the merged locks of all ops of a job. The job takes them all at once when it starts. */
export function jobLocks(
  opcodes: ReadonlyMap<string, Opcode<unknown>>,
  job: Job,
  state: StateView,
): readonly LockWish[] {
  return mergeLocks(
    job.ops.flatMap(({ input }) => {
      const opcode = opcodes.get(input.OP_ID);
      return opcode ? opcode.locks(opcode.parse(input), state) : [];
    }),
  );
}

/**
 * Returns the op's recorded plan, such as its choice of nodes, once that plan is final. An op may plan again
 * and choose another node until it makes its first change. Returns null before that change, or if the op does
 * not begin with a plan.
 */
function finalPlan(state: StateView, job: number, op: number): unknown {
  let plan: unknown = null;
  for (let at = 0; ; at++) {
    const step = state.get('steps', stepKey(job, op, at));
    if (step === undefined || (at === 0 && !isPlan(step))) return null;
    if (isPlan(step)) plan = step.result;
    else if (step.verb !== 'learn' && !verbTraits(step.verb).read_only) return plan;
  }
}

/**
 * Returns the names of the node locks that a job holds but no longer needs, given the nodes that its running
 * op has chosen.
 */
export function spareLocks(
  opcodes: ReadonlyMap<string, Opcode<unknown>>,
  job: Job,
  state: StateView,
): readonly string[] {
  const at = job.ops.findIndex(({ status }) => status === 'running');
  const { input } = job.ops[at] ?? {};
  const opcode = input && opcodes.get(input.OP_ID);
  const plan = opcode?.locksLeft ? finalPlan(state, job.id, at) : null;
  const left = opcode?.locksLeft?.(opcode.parse(input!), state, plan) ?? null;
  if (left === null) return [];
  const later = jobLocks(opcodes, { ...job, ops: job.ops.slice(at + 1) }, state);
  const needed = new Set([...left, ...later].map(({ name }) => name));
  return job.locks.flatMap(({ name }) => (name.startsWith('node/') && !needed.has(name) ? name : []));
}
