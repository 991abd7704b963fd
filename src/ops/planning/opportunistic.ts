/**
 * Lets a job choose among the nodes whose locks are free, instead of waiting for the others. Failovers do
 * that, and so does a job with the parameter `opportunistic_locking`.
 */
import type { StateView } from '../../config/api.ts';
import { jobKey } from '../../config/keys.ts';
import type { Node } from '../../config/model.ts';
import type { LockWish } from '../engine/locks.ts';
import type { RunContext } from '../engine/op-context.ts';
import { nodeLock } from '../opcodes/common/lookup.ts';
import { wrongInput } from '../params.ts';
import { OpError } from '../types.ts';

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

/**
 * Lets a job choose among nodes whose locks it has not requested. The free nodes are locked during the
 * choice, and the chosen one stays locked, so that no other job drains or tests it before the guest arrives.
 * Call it inside `ctx.learn`, in a plan that records the choice for the next leader.
 * @param choose Receives the UUIDs of the nodes that other jobs have locked exclusively.
 * @throws OpError if `choose` returns one of them all the same.
 */
export async function chooseFreeNode<T extends { readonly node: Pick<Node, 'uuid' | 'name'> }>(
  ctx: RunContext,
  choose: (taken: readonly string[]) => Promise<T>,
): Promise<T> {
  const lockOf = (uuid: string): string => nodeLock(uuid, false).name;
  const nodes = ctx.state.list('nodes').map(({ uuid }) => uuid);
  const refused = new Set(ctx.borrowLocks(nodes.map(lockOf)));
  let kept: readonly string[] = [];
  try {
    const chosen = await choose(nodes.filter((uuid) => refused.has(lockOf(uuid))));
    const { uuid, name } = chosen.node;
    if (refused.has(lockOf(uuid)))
      throw new OpError(
        'OpPrereqError',
        `node ${name} is locked by another job`,
        'temp_insufficient_resources',
      );
    kept = [lockOf(uuid)];
    return chosen;
  } finally {
    ctx.borrowLocks(kept);
  }
}

/** @throws OpError if opportunistic locking is combined with an explicit node. */
export function checkOpportunistic(opportunistic: boolean, pnode: string | null): void {
  if (opportunistic && pnode !== null)
    throw wrongInput(`opportunistic locking cannot be combined with an explicit node (${pnode})`);
}

/** Returns these nodes as exclusions for placement. */
export const lockedByOthers = (nodes: readonly string[]): readonly (readonly [string, string])[] =>
  nodes.map((node) => [node, 'is locked by another job']);
