/**
 * Reports instances that have lost their node just after a move or a conversion, and whose former disks still
 * exist.
 */
import { waysBack } from '../../../../../config/copies/return-to-former.ts';
import { aboutInstance, type Facts } from '../../facts.ts';
import { defineProblems, type Found, sentence } from '../../problem.ts';

function find({ state }: Facts): readonly Found<'former-disks-kept'>[] {
  const uuids = new Set(state.list('former_disks').map(({ instance }) => instance));
  return [...uuids].flatMap((uuid): readonly Found<'former-disks-kept'>[] => {
    const instance = state.get('instances', uuid);
    const node = instance && state.get('nodes', instance.owner.node);
    const [way_back] = instance ? waysBack(state, instance) : [];
    if (!instance || !node || (node.health !== 'lost' && node.health !== 'fenced') || !way_back) return [];
    return [
      {
        ...aboutInstance(instance),
        kind: 'former-disks-kept',
        text: `Node ${node.name} was lost after the disks of ${instance.name} had moved there.`,
        detail: sentence('Former disks', way_back),
        next: `Bring node ${node.name} back if you can, because its disks may have later writes.`,
        since: node.health_since,
      },
    ];
  });
}

export const entry = defineProblems({
  kinds: {
    'former-disks-kept': {
      meaning:
        'A node was lost just after a move or a conversion, and another one still has the former disks.',
      remedy: 'Bring the node back, or return to the former disks.',
      severity: 'critical',
      alert_after_s: 0,
      code: 'EINSTANCEFAULTYDISK',
      runbook: 'kept-replica',
    },
  },
  find,
});
