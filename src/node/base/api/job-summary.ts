/** One-line descriptions of jobs, for lists and events. */

import { withNames } from '../../../config/jobs/reason-trail.ts';
import type { Job, OpInput } from '../../../config/model.ts';

/** An opcode's subject is the first of these parameters that is set. */
const subjects = [
  'instance_name',
  'image_name',
  'node_name',
  'network_name',
  'group_name',
  'name',
  'duration',
] as const;

export function opSubject(input: OpInput): string | null {
  const subject = subjects.map((key) => input[key]).find((value) => value !== undefined && value !== null);
  return typeof subject === 'string' || typeof subject === 'number' ? String(subject) : null;
}

/** Returns a summary in Ganeti's format, such as `INSTANCE_CREATE(web1)`. */
export function opSummary(input: OpInput): string {
  const subject = opSubject(input);
  const name = input.OP_ID.replace(/^OP_/, '');
  return subject === null ? name : `${name}(${subject})`;
}

export function jobSummary(job: Job): string {
  return withNames(job)
    .ops.map(({ input }) => opSummary(input))
    .join(',');
}
