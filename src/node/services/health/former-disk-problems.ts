/**
 * Reports instances that have lost their node just after a move or a conversion, and whose former disks still
 * exist. This file does no I/O.
 */
import { waysBack } from '../../../config/copies/return-to-former.ts';
import { type Facts, type Finding, sentence } from './facts.ts';
import { aboutInstance } from './instance-problems.ts';

export function formerDiskProblems({ state }: Facts): readonly Finding[] {
  const uuids = new Set(state.list('former_disks').map(({ instance }) => instance));
  return [...uuids].flatMap((uuid): readonly Finding[] => {
    const instance = state.get('instances', uuid);
    const node = instance && state.get('nodes', instance.owner.node);
    const [way_back] = instance ? waysBack(state, instance) : [];
    if (!instance || !node || (node.health !== 'lost' && node.health !== 'fenced') || !way_back) return [];
    return [
      {
        ...aboutInstance(instance),
        id: `former-disks-kept/${instance.name}`,
        kind: 'former-disks-kept',
        severity: 'critical',
        text: `Node ${node.name} was lost after the disks of ${instance.name} had moved there.`,
        detail: sentence('Former disks', way_back),
        next: `Bring node ${node.name} back if you can, because its disks may have later writes.`,
        since: node.health_since,
        alert_after_s: 0,
      },
    ];
  });
}
