/** The commands on jobs. */

import { jobKey } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { Draft } from '../store/draft.ts';
import { mergeUnique } from '../store/merge-unique.ts';
import { job_commands } from './apply-job.ts';
import { op_commands } from './apply-op.ts';
import { queue_commands } from './apply-queue.ts';
import { step_commands } from './apply-step.ts';

export const commands = mergeUnique([job_commands, op_commands, queue_commands, step_commands]);

export function forgetAbove(draft: Draft, level: number): void {
  if (levelHas(level, 'the reason of a failed job')) return;
  for (const job of [...draft.values('jobs')])
    if (job.ops.some(({ error }) => error))
      draft.put('jobs', jobKey(job.id), { ...job, ops: job.ops.map(({ error: _error, ...op }) => op) });
}
