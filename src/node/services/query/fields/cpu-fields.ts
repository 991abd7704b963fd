/**
 * Query fields about `cpu_type=common`, which gives a guest the best CPU model that the nodes of its group
 * share. They show that model for each group, and the best model of each node.
 */
import { cpuPools } from '../../../../config/hypervisors/common-cpu.ts';
import type { Node, NodeGroup } from '../../../../config/model.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field } from '../field.ts';

interface OfGroup {
  readonly context: QueryContext;
  readonly group: NodeGroup;
}

const pools = ({ context, group }: OfGroup) => cpuPools(context.nodesOf(group.uuid));

export const group_cpu_fields: readonly Field<OfGroup>[] = [
  field(
    'common_cpu',
    'CommonCPU',
    'text',
    'CPU model that cpu_type=common gives; one for each CPU vendor and accelerator in the group',
    (row) => {
      const all = pools(row);
      if (all.length <= 1) return all[0]?.cpu_type ?? null;
      return all.map(({ cpu_type, nodes }) => `${cpu_type} on ${nodes.join(', ')}`).join('; ');
    },
  ),
  field(
    'common_cpu_limited_by',
    'LimitedBy',
    'other',
    'Nodes that keep the group from a better CPU model',
    (row) => pools(row).flatMap(({ limited_by }) => limited_by),
  ),
];

export const node_cpu_fields: readonly Field<{ readonly node: Node }>[] = [
  field(
    'best_cpu',
    'BestCPU',
    'text',
    'CPU model that cpu_type=common would give if the node were alone in its group',
    ({ node }) => cpuPools([node])[0]?.cpu_type ?? null,
  ),
];
