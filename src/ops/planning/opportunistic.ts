/**
 * Implements the parameter `opportunistic_locking`. A job that uses it does not wait for node locks, and
 * chooses among the nodes whose locks it got.
 */
import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { LockWish } from '../engine/locks.ts';
import { nodeLock } from '../opcodes/common/lookup.ts';
import { wrongInput } from '../params.ts';

/** Returns shared locks on all nodes that might be chosen. */
export function candidateLocks(state: StateView, opportunistic: boolean): readonly LockWish[] {
  return state
    .list('nodes')
    .filter((node) => node.vm_capable)
    .map((node) => ({ ...nodeLock(node.uuid, false), ...(opportunistic && { if_free: true as const }) }));
}

/**
 * Returns the UUIDs of the nodes whose locks a running job did not get. Its locks are in the Raft log, so
 * every leader computes the same result.
 */
export function nodesNotHeld(state: StateView, job: number): readonly string[] {
  const held = new Set(state.get('jobs', jobKey(job))?.locks.map(({ name }) => name));
  return state
    .list('nodes')
    .filter((node) => node.vm_capable && !held.has(nodeLock(node.uuid, false).name))
    .map(({ uuid }) => uuid);
}

/** Returns the UUIDs of the nodes that some job has locked exclusively. */
export function nodesTaken(state: StateView): readonly string[] {
  const locks = state.find('jobs', 'open').flatMap((job) => job.locks.filter(({ exclusive }) => exclusive));
  const taken = new Set(locks.map(({ name }) => name));
  return state.list('nodes').flatMap(({ uuid }) => (taken.has(nodeLock(uuid, true).name) ? uuid : []));
}

/** @throws OpError if opportunistic locking is combined with an explicit node. */
export function checkOpportunistic(opportunistic: boolean, pnode: string | null): void {
  if (opportunistic && pnode !== null)
    throw wrongInput(`opportunistic locking cannot be combined with an explicit node (${pnode})`);
}

/** Returns these nodes as exclusions for placement. */
export const lockedByOthers = (nodes: readonly string[]): readonly (readonly [string, string])[] =>
  nodes.map((node) => [node, 'is locked by another job']);
