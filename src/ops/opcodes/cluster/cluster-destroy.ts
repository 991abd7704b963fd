/**
 * Destroys the cluster, which must have no instances and only one node. The record of this job is destroyed
 * with it.
 */

import { detachedInTheWay } from '../../../config/disks/apply-detached.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterHooks } from '../../hooks/declare-hooks.ts';
import { parser, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';

const parse = parser({});

export const clusterDestroy: Opcode<Record<never, never>> = {
  id: 'OP_CLUSTER_DESTROY',
  version: 1,
  rights: 'internal',
  hooks: clusterHooks('cluster-destroy', { pre: 'nobody', ends_cluster: true }),
  parse: (input) => parse(input),
  summary: () => summary('OP_CLUSTER_DESTROY', null),
  locks: () => [{ name: 'cluster', exclusive: true }],
  async run(ctx: RunContext) {
    clusterOf(ctx.state);
    const instances = ctx.state.list('instances').map((instance) => instance.name);
    if (instances.length > 0)
      throw wrongInput(`the cluster still has ${counted(instances.length, 'instance')}: ${some(instances)}`);
    const [disk] = ctx.state.list('disks');
    if (disk !== undefined) throw wrongInput(`the cluster still has ${detachedInTheWay(disk)}`);
    const nodes = ctx.state
      .list('nodes')
      .map((node) => node.name)
      .sort();
    if (nodes.length > 1)
      throw wrongInput(
        `the cluster still has ${nodes.length} nodes: ${some(nodes)}; remove all but one first`,
      );
    await ctx.commit('destroy', [{ type: 'cluster-destroy', time: ctx.wall() }]);
    return null;
  },
};

function some(names: readonly string[]): string {
  return names.length > 5 ? `${names.slice(0, 5).join(', ')}, ...` : names.join(', ');
}
