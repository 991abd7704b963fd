/**
 * The only voter of a cluster becomes the leader as soon as it boots. It cannot know whether
 * `cluster recover` was run on a peer meanwhile, which would now run all guests (docs/internals/fencing.md,
 * "A single voter").
 *
 * Until it reaches a peer, or an administrator confirms that the peers are off, it therefore gets neither a
 * lease nor the master IP, and its new boot number stays out of the Raft log. An unrecorded boot owns no
 * instances, however often the agent restarts. This file is pure.
 */
import type { Node } from '../../../config/model.ts';
import { confirmedOff, type EvidenceView } from './evidence.ts';

/** Returns the peers that the only voter must wait for. If the list is empty, it may start guests. */
export function awaitedPeers(view: EvidenceView, own_boot: number): readonly Node[] {
  const own = view.nodes.find(({ uuid }) => uuid === view.leader);
  if (own === undefined || own_boot <= own.boot) return [];
  // Nodes not seen since a recovery are not awaited, because the administrator gave them up by confirming
  // that recovery.
  const peers = view.nodes.filter((node) => node !== own && view.unseen?.has(node.uuid) !== true);
  if (peers.some(({ uuid }) => view.heard.has(uuid))) return [];
  // A report that a peer has no power is not enough: the peer may have run the guests earlier, and have newer
  // data.
  return peers.filter((node) => confirmedOff(view, node, node.boot) === null);
}
