/**
 * Parameter `opportunistic_locking`: a job that chooses nodes waits for none, and chooses among those that it
 * got.
 */
import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { LockWish } from '../engine/locks.ts';
import { nodeLock } from '../opcodes/common/lookup.ts';
import { wrongInput } from '../params.ts';

/** Of all nodes that might be chosen. */
export function candidateLocks(state: StateView, opportunistic: boolean): readonly LockWish[] {
  return state
    .list('nodes')
    .filter((node) => node.vm_capable)
    .map((node) => ({ ...nodeLock(node.uuid, false), ...(opportunistic && { if_free: true as const }) }));
}

/**
 * uuids of the nodes that a running job has gone without. Its locks are in the log, so every leader finds the
 * same.
 */
export function nodesNotHeld(state: StateView, job: number): readonly string[] {
  const held = new Set(state.get('jobs', jobKey(job))?.locks.map(({ name }) => name));
  return state
    .list('nodes')
    .filter((node) => node.vm_capable && !held.has(nodeLock(node.uuid, false).name))
    .map(({ uuid }) => uuid);
}

/** The UUIDs of the nodes that some job has locked for itself alone. */
export function nodesTaken(state: StateView): readonly string[] {
  const locks = state.find('jobs', 'open').flatMap((job) => job.locks.filter(({ exclusive }) => exclusive));
  const taken = new Set(locks.map(({ name }) => name));
  return state.list('nodes').flatMap(({ uuid }) => (taken.has(nodeLock(uuid, true).name) ? uuid : []));
}

/** @throws OpError where there is nothing to choose */
export function checkOpportunistic(opportunistic: boolean, pnode: string | null): void {
  if (opportunistic && pnode !== null)
    throw wrongInput(`opportunistic locking cannot be combined with an explicit node (${pnode})`);
}
