/**
 * Normalizes submitted jobs. Ganeti's clients put dependencies, priority and reason into the opcodes. In
 * Skein they belong to the job, so this module collects them from both places.
 */

import type { Command } from '../../config/commands.ts';
import type { OpInput, OpStatus } from '../../config/model.ts';
import { because } from '../../errors/error-info.ts';
import { shorten, wrongInput } from '../params.ts';

export type SubmittedJob = Extract<Command, { type: 'job-submit' }>['jobs'][number];
type Depends = SubmittedJob['depends'][number];
type ReasonLine = SubmittedJob['reason'][number];

const final: ReadonlySet<unknown> = new Set<OpStatus>(['success', 'error', 'canceled']);

/**
 * Returns the job with the priority, dependencies and reasons of its opcodes merged into its own.
 * @throws OpError that names the invalid parameter.
 */
export function gatherJob(job: SubmittedJob): SubmittedJob {
  const priorities = job.ops.flatMap((op) => (typeof op.priority === 'number' ? op.priority : []));
  return {
    ops: job.ops,
    ...(job.project !== undefined && { project: job.project }),
    // As in Ganeti, a job has the priority of its most urgent op.
    priority: job.priority === 0 && priorities.length > 0 ? Math.min(...priorities) : job.priority,
    depends: [...job.depends, ...job.ops.flatMap(dependsOf)],
    reason: [...job.reason, ...(job.ops[0] === undefined ? [] : reasonOf(job.ops[0]))],
  };
}

/** Ganeti's form: `[job id, [statuses]]`; a negative id counts back within the submission. */
function dependsOf({ OP_ID, depends }: OpInput): readonly Depends[] {
  if (!Array.isArray(depends)) return [];
  return depends.map((one: unknown): Depends => {
    const [job, states] = Array.isArray(one) ? (one as readonly unknown[]) : [];
    const id = typeof job === 'string' && /^-?\d+$/.test(job) ? Number(job) : job;
    if (typeof id === 'number' && Number.isSafeInteger(id) && Array.isArray(states)) {
      if (states.every((state) => final.has(state)))
        return { job: id, states: states as readonly OpStatus[] };
    }
    throw wrongInput(
      `${OP_ID}: parameter depends has the invalid entry ${shorten(one)}: expected [job id, list of success, error, canceled]`,
      because('invalid-parameter', { opcode: OP_ID, parameter: 'depends' }),
    );
  });
}

/** Ganeti's form: `[source, text, nanoseconds]`. */
function reasonOf({ OP_ID, reason }: OpInput): readonly ReasonLine[] {
  if (!Array.isArray(reason)) return [];
  return reason.map((line: unknown): ReasonLine => {
    const [source, text, time] = Array.isArray(line) ? (line as readonly unknown[]) : [];
    if (typeof source === 'string' && typeof text === 'string' && typeof time === 'number')
      return [source, text, time];
    throw wrongInput(
      `${OP_ID}: parameter reason has the invalid entry ${shorten(line)}: expected [source, text, nanoseconds since 1970]`,
      because('invalid-parameter', { opcode: OP_ID, parameter: 'reason' }),
    );
  });
}
