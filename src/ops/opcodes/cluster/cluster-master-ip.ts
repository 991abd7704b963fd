/**
 * Deactivates the master IP, or makes the leader activate it again. The setting also applies to later
 * leaders.
 */

import type { RunContext } from '../../engine/op-context.ts';
import { parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_params, cluster_shared, clusterOf } from '../common/lookup.ts';

const parse = parser({});

function masterIp(id: string, down: boolean): Opcode<unknown> {
  return {
    id,
    version: 1,
    rights: 'internal',
    parse,
    summary: () => summary(id, null),
    locks: () => [cluster_shared, cluster_params],
    async run(ctx: RunContext) {
      await ctx.learn('cluster', () => {
        if (clusterOf(ctx.state).master_ip === '')
          throw new OpError('OpPrereqError', 'the cluster has no master IP', 'wrong_state');
        return null;
      });
      await ctx.commit('set', [{ type: 'cluster-set', time: ctx.wall(), changes: { master_ip_down: down } }]);
      return null;
    },
  };
}

export const clusterActivateMasterIp = masterIp('OP_CLUSTER_ACTIVATE_MASTER_IP', false);
export const clusterDeactivateMasterIp = masterIp('OP_CLUSTER_DEACTIVATE_MASTER_IP', true);
