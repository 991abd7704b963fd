/**
 * A host that votes alone leads as soon as it is up, and cannot know whether its peer was recovered while it was away and
 * runs all guests now (docs/internals/fencing.md, "A single voter"). So its new boot stays out of the log, and it gets no lease nor the master IP, until it
 * has heard a peer or a word: a boot that is not logged owns nothing, however often its agent is started. Pure.
 */
import type { Node } from '../../../config/model.ts';
import { confirmedOff, type EvidenceView } from './evidence.ts';

/** The peers that a leader who votes alone waits for; none: it may start guests. */
export function awaitedPeers(view: EvidenceView, own_boot: number): readonly Node[] {
  const own = view.nodes.find(({ uuid }) => uuid === view.leader);
  if (own === undefined || own_boot <= own.boot) return [];
  // Those that a recovery left behind were given up by whoever typed the cluster's name.
  const peers = view.nodes.filter((node) => node !== own && view.unseen?.has(node.uuid) !== true);
  if (peers.some(({ uuid }) => view.heard.has(uuid))) return [];
  // Not `power`: a peer that is off now may have run the guests, and have the later data.
  return peers.filter((node) => confirmedOff(view, node, node.boot) === null);
}
