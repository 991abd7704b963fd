/**
 * Jobs as they are handed in. Ganeti's clients put dependencies, priority and reason into the opcodes; here
 * they are the job's, so they are gathered from wherever they are.
 */

import type { Command } from '../../config/commands.ts';
import type { OpInput, OpStatus } from '../../config/model.ts';
import { because } from '../../errors/error-info.ts';
import { shorten, wrongInput } from '../params.ts';

export type SubmittedJob = Extract<Command, { type: 'job-submit' }>['jobs'][number];
type Depends = SubmittedJob['depends'][number];
type ReasonLine = SubmittedJob['reason'][number];

const final: ReadonlySet<unknown> = new Set<OpStatus>(['success', 'error', 'canceled']);

/** @throws OpError naming what is wrong */
export function gatherJob(job: SubmittedJob): SubmittedJob {
  const priorities = job.ops.flatMap((op) => (typeof op.priority === 'number' ? op.priority : []));
  return {
    ops: job.ops,
    ...(job.project !== undefined && { project: job.project }),
    // As Ganeti: the most urgent of its ops says how urgent a job is.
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
