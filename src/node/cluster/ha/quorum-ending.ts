/**
 * Pure functions for the leader when planned shutdowns end the quorum (docs/internals/shutdown.md). The
 * leader only reports which nodes it reaches. The decision is made when the Raft entry is applied, because
 * several hosts may be leaving at once.
 */

import type { Command } from '../../../config/commands.ts';
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { type EvidenceView, isSuspect } from './evidence.ts';
import type { HaView } from './ha-types.ts';

type Leaving = Extract<Command, { type: 'node-leaving' }>;

const isReachable = (view: EvidenceView, node: Node): boolean =>
  view.heard.get(node.uuid)?.boot === node.boot && !isSuspect(view, node.uuid);

/** Returns the working voters and the size of a majority. `voters` holds Raft member numbers. */
export function quorumOf(
  view: EvidenceView,
  voters: readonly number[],
  live: HaView['live'],
): Leaving['quorum'] {
  const reachable = view.nodes.filter(
    (node) =>
      voters.includes(node.member) && isReachable(view, node) && !live.get(node.uuid)?.data_directory_failed,
  );
  return { reachable: reachable.map(({ uuid }) => uuid), needed: Math.floor(voters.length / 2) + 1 };
}

/**
 * Whether every node has either sent a heartbeat or been silent for long enough to count as unreachable. A
 * new leader needs a moment to reach that point.
 */
export const knowsAllNodes = (view: EvidenceView): boolean =>
  view.nodes.every(({ uuid }) => view.heard.has(uuid) || isSuspect(view, uuid));

/**
 * Returns the nodes to disarm, which lets their guests run without a lease. An unreachable node is left out,
 * because it may be dead, and its guests could then never fail over. So is a node that has already stopped
 * its guests.
 */
export function nodesToDisarm(view: EvidenceView, live: HaView['live']): readonly string[] {
  return view.nodes
    .filter((node) => isReachable(view, node) && !isLost(node))
    .filter(
      ({ uuid, shutdown }) =>
        shutdown === undefined || (shutdown === 'stopping' && live.get(uuid)?.guests.length),
    )
    .map(({ uuid }) => uuid);
}
