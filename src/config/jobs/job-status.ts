/** Classifies the statuses of jobs and opcodes, which are the same as in Ganeti. */
import type { Job, OpStatus } from '../model.ts';

/** Whether the job or opcode has ended, so that its status no longer changes. */
export function isFinal(status: OpStatus): boolean {
  return status === 'success' || status === 'error' || status === 'canceled';
}

/** Whether the job or opcode has been accepted but has not started. */
export function isPending(status: OpStatus): boolean {
  return status === 'queued' || status === 'waiting';
}

/** Whether the job or opcode has started and not yet ended. Only then may it execute or undo steps. */
export function isActive(status: OpStatus): boolean {
  return status === 'running' || status === 'canceling';
}

/**
 * Derives a job's status from its opcodes. It is `success` if all have succeeded. Otherwise the first opcode
 * that has not succeeded determines it.
 */
export function statusOfOps(ops: Job['ops']): OpStatus {
  for (const { status } of ops) {
    switch (status) {
      case 'success':
        continue;
      case 'error':
      case 'canceled':
      case 'canceling':
      case 'running':
      case 'waiting':
        return status;
      case 'queued':
        // Between two opcodes the job is still running.
        return ops[0]!.status === 'success' ? 'running' : 'queued';
      default:
        return status satisfies never;
    }
  }
  return 'success';
}
