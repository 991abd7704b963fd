/** The commands on jobs. */

import { mergeUnique } from '../store/merge-unique.ts';
import { job_commands } from './apply-job.ts';
import { op_commands } from './apply-op.ts';
import { queue_commands } from './apply-queue.ts';
import { step_commands } from './apply-step.ts';

export const commands = mergeUnique([job_commands, op_commands, queue_commands, step_commands]);
