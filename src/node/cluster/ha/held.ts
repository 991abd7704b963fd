/**
 * Builds the message that tells an administrator why automatic repair is on hold, and how to proceed. Either
 * too many nodes have failed at once (mass-failure protection), or the cluster's only voter has rebooted and
 * waits for a peer.
 */
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { named } from '../../../text/names.ts';
import { type EvidenceView, evidenceFor, isSuspect } from './evidence.ts';
import { calmMs } from './observe.ts';

/**
 * @param awaited The peers that a rebooted single voter waits for (lone-voter.ts). If the list is empty, the
 * cause is mass-failure protection.
 */
export function heldText(view: EvidenceView, awaited: readonly Node[]): string {
  if (awaited.length > 0)
    return `the only voter has rebooted and starts no instances until it reaches ${named(awaited)}, because the cluster may have been recovered there. If it was not, and that host is powered off: skein node confirm-off NODE`;
  const silent = view.nodes.filter((node) => !node.offline && !isLost(node) && isSuspect(view, node.uuid));
  // Until the failover timeout has passed, the protection delays nothing, and a manual failover would be
  // refused too.
  if (silent.every(({ uuid }) => evidenceFor(view, uuid) === null)) return '';
  return `mass-failure protection: too many nodes became unreachable together (now: ${named(silent)}). Automatic failover is on hold until enough of them have been back for ${calmMs(view.ha) / 1000} s. To fail over now: skein ha resume-failover (all nodes), skein instance failover NAME (one instance), or skein node confirm-off NODE (a host that is powered off)`;
}
