/**
 * Packs a job's shared node locks into one string. A job that chooses a node holds a shared lock on every
 * node. Its `job-start` entry lists these locks in one string, because every node would otherwise have to
 * decode, check and freeze one object for each node and job.
 */
import { type Kept, keep } from '../memoize.ts';
import type { LockRequest } from '../model.ts';

const prefix = 'node/';
/** Fewer locks than this are not worth packing. */
const min_packed_locks = 16;

export interface PackedLocks {
  readonly locks: readonly LockRequest[];
  /** The UUIDs of further nodes whose locks are shared, separated by spaces. It needs feature level 3. */
  readonly shared_nodes?: string;
}

export function packLocks(all: readonly LockRequest[]): PackedLocks {
  const isPacked = ({ name, exclusive }: LockRequest) =>
    !exclusive && name.startsWith(prefix) && !name.includes(' ');
  const uuids = all.filter(isPacked).map(({ name }) => name.slice(prefix.length));
  if (uuids.length < min_packed_locks) return { locks: all };
  return { locks: all.filter((lock) => !isPacked(lock)), shared_nodes: uuids.join(' ') };
}

/** The last result is cached, because successive jobs usually lock the same nodes. */
let last: Kept<readonly LockRequest[]> | undefined;

export function unpackLocks({ locks, shared_nodes }: PackedLocks): readonly LockRequest[] {
  if (shared_nodes === undefined) return locks;
  last = keep(last, [shared_nodes], () =>
    shared_nodes.split(' ').map((uuid) => Object.freeze({ name: `${prefix}${uuid}`, exclusive: false })),
  );
  return [...locks, ...last.value];
}
