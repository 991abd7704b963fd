/** Converts the nodes of the replicated state into the input for the choice of voters. */
import type { StateView } from '../../../config/api.ts';
import { failureDomains } from './domains.ts';
import type { VoterNode } from './view.ts';

/**
 * Returns the nodes with the facts that the choice of voters needs. The list is empty until the cluster has
 * been initialized.
 */
export function voterNodes(state: Pick<StateView, 'get' | 'list'>): readonly VoterNode[] {
  const cluster_tags = state.get('cluster', 'cluster')?.tags ?? [];
  return state.list('nodes').map((node) => ({
    member: node.member,
    name: node.name,
    master_capable: node.master_capable,
    vm_capable: node.vm_capable,
    master_candidate: node.master_candidate,
    offline: node.offline,
    drained: node.drained,
    domains: failureDomains(cluster_tags, {
      tags: node.tags,
      group: state.get('groups', node.group)?.name ?? node.group,
    }),
    trouble: node.returns === undefined ? '' : 'is shutting down',
  }));
}
