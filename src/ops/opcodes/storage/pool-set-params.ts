/** Changes which nodes have a named storage pool. Only the storage of the new nodes is marked. */

import { configuredPools, isOnNode } from '../../../config/storage/pools.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, nullable, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import {
  awaitPoolReports,
  hostsOfPool,
  markStorage,
  poolLocks,
  resolveNodes,
  warnOfUnmarked,
} from './pool-steps.ts';

const parse = parser({
  pool_name: name,
  /** The nodes that have the pool, or null for all nodes. */
  nodes: { ...nullable(listOf(name, 1_000)), required: true },
});

export const poolSetParams: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_POOL_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ pool_name }) => summary('OP_POOL_SET_PARAMS', pool_name),
  locks: poolLocks,
  async run(ctx: RunContext, given) {
    const { pool, up, down } = await ctx.learn('plan', () => {
      const nodes = resolveNodes(ctx.state, given.nodes);
      refuseEarly(ctx, { type: 'pool-set', time: ctx.wall(), name: given.pool_name, nodes });
      const before = configuredPools(clusterOf(ctx.state)).find((each) => each.name === given.pool_name)!;
      const added = (nodes ?? ctx.state.list('nodes').map(({ uuid }) => uuid)).filter(
        (node) => !isOnNode(before, node),
      );
      return { pool: { ...before, nodes }, ...hostsOfPool(ctx.state, { nodes: added }) };
    });
    await markStorage(ctx, pool, up, true);
    await ctx.commit('set', [{ type: 'pool-set', time: ctx.wall(), name: pool.name, nodes: pool.nodes }]);
    ctx.pointOfNoReturn();
    await warnOfUnmarked(ctx, pool, down);
    await awaitPoolReports(ctx, pool, up);
    return null;
  },
};
