/** Who waits for which lock, as any replica can tell it. The order in which they get it is the leader's: `skein job why`. */
import type { StateView } from '../../../config/api.ts';
import { isPending } from '../../../config/jobs/job-status.ts';
import type { Job, LockRequest } from '../../../config/model.ts';
import { dependencyGate, jobLocks } from '../../../ops/engine/job-gate.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { OpError } from '../../../ops/types.ts';
import { heldLocks, type LockRow } from './fields/job-fields.ts';

function wanted(state: StateView, job: Job): readonly LockRequest[] {
  if (!isPending(job.status) || dependencyGate(state, job).type !== 'open') return [];
  try {
    return jobLocks(opcodes, job, state).filter(({ if_free }) => !if_free);
  } catch (error) {
    // It waits for nothing: the leader ends it with this error.
    if (error instanceof OpError) return [];
    throw error;
  }
}

/** Every lock that is held, with the jobs that cannot begin while it is. */
export function locksWithWaiters(state: StateView): readonly LockRow[] {
  const jobs = state.find('jobs', 'open');
  const wishes = Map.groupBy(
    jobs.flatMap((job) => wanted(state, job).map((lock) => ({ ...lock, id: job.id }))),
    ({ name }) => name,
  );
  return heldLocks(jobs).map((held) => ({
    ...held,
    pending: (wishes.get(held.name) ?? [])
      .filter(({ exclusive }) => exclusive || held.exclusive)
      .map(({ exclusive, id }) => [exclusive ? 'exclusive' : 'shared', [`job${id}`]]),
  }));
}
