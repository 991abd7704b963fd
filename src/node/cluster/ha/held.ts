/** What holds repair back in the whole cluster, in words that name the way on. Pure. */
import type { Node } from '../../../config/model.ts';
import { isLost } from '../../../ops/opcodes/common/lookup.ts';
import { named } from '../../../text/names.ts';
import { type EvidenceView, evidenceFor, isSuspect } from './evidence.ts';
import { calmMs } from './observe.ts';

/** @param awaited by a lone voter (lone-voter.ts); none: it is the storm brake */
export function heldText(view: EvidenceView, awaited: readonly Node[]): string {
  if (awaited.length > 0)
    return `the only voter has rebooted and starts no instances until it reaches ${named(awaited)}, because the cluster may have been recovered there. If it was not, and that host is powered off: skein node confirm-off NODE`;
  const silent = view.nodes.filter((node) => !node.offline && !isLost(node) && isSuspect(view, node.uuid));
  // Before T the brake holds nothing back, and a person could not go on either.
  if (silent.every(({ uuid }) => evidenceFor(view, uuid) === null)) return '';
  return `mass-failure protection: too many nodes became unreachable together (now: ${named(silent)}). Automatic failover is on hold until enough of them have been back for ${calmMs(view.ha) / 1000} s. To fail over now: skein ha resume-failover (all nodes), skein instance failover NAME (one instance), or skein node confirm-off NODE (a host that is powered off)`;
}
