/**
 * A job that chooses a node shares the locks of all nodes. Its `job-start` entry names them in one text,
 * because every replica would otherwise decode, check and freeze an object for each node and job.
 */
import { type Kept, keep } from '../memoize.ts';
import type { LockRequest } from '../model.ts';

const prefix = 'node/';
/** Fewer locks than this are cheap enough as they are. */
const least_packed = 16;

export interface PackedLocks {
  readonly locks: readonly LockRequest[];
  /** The UUIDs of further nodes whose locks are shared, separated by spaces. It needs feature level 3. */
  readonly shared_nodes?: string;
}

export function packLocks(all: readonly LockRequest[]): PackedLocks {
  const isPacked = ({ name, exclusive }: LockRequest) =>
    !exclusive && name.startsWith(prefix) && !name.includes(' ');
  const uuids = all.filter(isPacked).map(({ name }) => name.slice(prefix.length));
  if (uuids.length < least_packed) return { locks: all };
  return { locks: all.filter((lock) => !isPacked(lock)), shared_nodes: uuids.join(' ') };
}

/** Successive jobs mostly name the same nodes. */
let last: Kept<readonly LockRequest[]> | undefined;

export function unpackLocks({ locks, shared_nodes }: PackedLocks): readonly LockRequest[] {
  if (shared_nodes === undefined) return locks;
  last = keep(last, [shared_nodes], () =>
    shared_nodes.split(' ').map((uuid) => Object.freeze({ name: `${prefix}${uuid}`, exclusive: false })),
  );
  return [...locks, ...last.value];
}
