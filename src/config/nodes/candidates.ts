/** Helpers that count the master candidates, for the commands that change a node's role. */

import type { Node } from '../model.ts';
import type { Draft } from '../store/draft.ts';

/** Whether the cluster has fewer master candidates than it wants (Ganeti's candidate pool). */
export function poolIsShort(draft: Draft): boolean {
  let candidates = 0;
  for (const node of draft.values('nodes')) if (node.master_candidate) candidates += 1;
  return candidates < draft.cluster().candidate_pool_size;
}

export function hasOtherCandidate(draft: Draft, node: Node): boolean {
  return [...draft.values('nodes')].some((other) => other.uuid !== node.uuid && other.master_candidate);
}
