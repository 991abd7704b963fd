/**
 * Detects a job that would wait for its own lock. A job holds the locks of all its ops until it ends. If one
 * op waits for a child job that needs the lock of another op, neither job could ever end.
 */

import { opcodeReasons } from '../../config/jobs/reason-trail.ts';
import { jobKey } from '../../config/keys.ts';
import type { Job } from '../../config/model.ts';
import { OpError } from '../types.ts';
import { parentSource } from './child-jobs.ts';
import type { LockTable } from './locks.ts';
import type { SchedulerParts } from './running-jobs.ts';

/** Returns the jobs that must end before this one gets its locks, including those that they wait for. */
function allBlockers(locks: LockTable, id: number): ReadonlySet<number> {
  const found = new Set([id]);
  for (const one of found) for (const { job } of locks.blockers(one)) found.add(job);
  return found;
}

/**
 * Returns the error for a queued job that is blocked by a job that waits for it, and otherwise null.
 * @param running The IDs of the running jobs.
 */
export function ownLockError(
  { session, opcodes, locks }: Omit<SchedulerParts, 'rules'>,
  child: Job,
  running: Iterable<number>,
): OpError | null {
  if (parentSource(child.reason) === null) return null;
  for (const id of running) {
    const parent = session.ports.state.get('jobs', jobKey(id));
    if (parent === undefined || parent.ops.length === 1) continue;
    const at = parent.ops.findIndex(({ status }) => status === 'running');
    const opcode = opcodes.get(parent.ops[at]?.input.OP_ID ?? '');
    if (!opcode?.waits_for_jobs) continue;
    const [source, position] = opcodeReasons(parent)[at]!;
    const is_child = child.reason.some(([from, text]) => from === source && text === position);
    if (is_child && allBlockers(locks, child.id).has(id))
      return new OpError(
        'OpPrereqError',
        `job ${id} waits for job ${child.id}, but blocks it with the locks of its other operations; submit ${opcode.id} as a job of its own`,
        'wrong_input',
      );
  }
  return null;
}
