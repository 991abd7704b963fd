/** The last line of a job that succeeded: what it did, in plain words. */
import type { Job, JobOp } from '../../src/config/model.ts';
import { outcomes } from '../subjects/index.ts';

function describeOp({ input, result }: JobOp): readonly string[] {
  const text = input.dry_run ? null : outcomes[input.OP_ID]?.(input, result);
  return text ? [text] : [];
}

/** Returns a line such as `Created web1 on n2 (job 1 succeeded)`, or just `Job 1 succeeded`. */
export function successLine({ id, ops }: Job): string {
  const done = ops.flatMap(describeOp);
  // Do not list more than three operations. An import job has dozens.
  if (done.length === 0 || done.length > 3) return `Job ${id} succeeded`;
  const text = done.join(', ');
  return `${text.charAt(0).toUpperCase()}${text.slice(1)} (job ${id} succeeded)`;
}
