/** Marks a node's storage as that of a pool, after the storage was replaced or the node has joined. */

import type { StateView } from '../../../config/api.ts';
import { requireLevel } from '../../../config/levels.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import { configuredPools, type Pool } from '../../../config/storage/pools.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser, shorten } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf, needNode, unavailableText } from '../common/lookup.ts';
import { asOpError } from '../common/refusals.ts';
import { needPoolOnNodes } from '../disk/requested-pool.ts';
import { awaitPoolReports, canBeAsked, hostsOfPool, markStorage, poolLocks } from './pool-steps.ts';

const parse = parser({ pool_name: name, node_name: name });

interface Plan {
  readonly pool: Pool;
  readonly node: string;
  /** The other nodes that should reach the same storage. */
  readonly peers: readonly string[];
}

function plan(state: StateView, { pool_name, node_name }: ReturnType<typeof parse>): Plan {
  asOpError(() => requireLevel('the marker of a storage pool', 6, clusterOf(state).feature_level));
  const pool = configuredPools(clusterOf(state)).find((each) => each.name === pool_name);
  if (pool === undefined)
    throw new OpError(
      'OpPrereqError',
      `there is no named or default storage pool ${shorten(pool_name)}`,
      'unknown_entity',
    );
  const node = needNode(state, node_name);
  needPoolOnNodes(state, pool, [node.uuid]);
  if (!canBeAsked(node))
    throw new OpError('OpPrereqError', `node ${node.name} is ${unavailableText(node)}`, 'wrong_state');
  // Each node group may have its own share at the default location.
  const isPeer = (uuid: string): boolean =>
    uuid !== node.uuid && (pool.origin === 'named' || state.get('nodes', uuid)?.group === node.group);
  return {
    pool,
    node: node.uuid,
    peers: pool_kinds[pool.kind].shared ? hostsOfPool(state, pool).up.filter(isPeer) : [],
  };
}

export const poolMark: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_POOL_MARK',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ pool_name }) => summary('OP_POOL_MARK', pool_name),
  locks: poolLocks,
  async run(ctx: RunContext, given) {
    const { pool, node, peers } = await ctx.learn('plan', () => plan(ctx.state, given));
    const seen = await Promise.all(
      peers.map((peer, at) => ctx.step(`peer-${at}`, peer, 'pool.check', { pool })),
    );
    await markStorage(
      ctx,
      pool,
      [node],
      seen.some(({ marked }) => marked),
    );
    ctx.pointOfNoReturn();
    await awaitPoolReports(ctx, pool, [node]);
    return null;
  },
};
