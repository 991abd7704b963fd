/**
 * The query fields of locks: which jobs hold them and which jobs wait for them. Any node can derive this from
 * the state. Only the leader knows the order in which the jobs will get a lock (see `skein job why`).
 */
import type { StateView } from '../../../../config/api.ts';
import { isPending } from '../../../../config/jobs/job-status.ts';
import type { Job, LockRequest } from '../../../../config/model.ts';
import { dependencyGate, jobLocks } from '../../../../ops/engine/job-gate.ts';
import { opcodes } from '../../../../ops/opcodes/registry.ts';
import { OpError } from '../../../../ops/types.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

export interface LockRow {
  readonly name: string;
  readonly exclusive: boolean;
  readonly owners: readonly string[];
  readonly pending: readonly (readonly [mode: string, jobs: readonly string[]])[];
}

/** Every lock that a running job holds. */
export function heldLocks(jobs: readonly Job[]): readonly Omit<LockRow, 'pending'>[] {
  const locks = new Map<string, { readonly name: string; exclusive: boolean; readonly owners: string[] }>();
  for (const { id, status, locks: held } of jobs) {
    if (status !== 'running' && status !== 'canceling') continue;
    for (const { name, exclusive } of held) {
      const lock = locks.get(name) ?? { name, exclusive, owners: [] };
      lock.owners.push(`job${id}`);
      locks.set(name, lock);
    }
  }
  return [...locks.values()];
}

function wanted(state: StateView, job: Job): readonly LockRequest[] {
  if (!isPending(job.status) || dependencyGate(state, job).type !== 'open') return [];
  try {
    return jobLocks(opcodes, job, state).filter(({ if_free }) => !if_free);
  } catch (error) {
    // A job with invalid opcodes waits for no lock, because the leader will fail it with this error.
    if (error instanceof OpError) return [];
    throw error;
  }
}

/** Returns every lock that is held, with the jobs that it blocks. */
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

const lock_fields: readonly Field<LockRow>[] = [
  field('name', 'Name', 'other', 'Lock name', ({ name }) => name),
  field(
    'mode',
    'Mode',
    'other',
    'Mode in which the lock is currently acquired (exclusive or shared)',
    ({ exclusive }) => (exclusive ? 'exclusive' : 'shared'),
  ),
  field('owner', 'Owner', 'other', 'Current lock owner(s)', ({ owners }) => owners),
  field('pending', 'Pending', 'other', 'Jobs waiting for the lock', ({ pending }) => pending),
];

export const lock_resource: Resource = createResource({
  what: 'lock',
  access: 'everything',
  fields: lock_fields,
  rows: ({ state }) => locksWithWaiters(state),
  names: ({ name }) => [name],
});
