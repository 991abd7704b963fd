/** Adds a named storage pool. Its storage must exist, and gets a marker before the pool is recorded. */

import { requireLevel } from '../../../config/levels.ts';
import { pool_kind_names } from '../../../config/storage/pool-kinds.ts';
import { poolName } from '../../../config/storage/pool-schemas.ts';
import type { Pool } from '../../../config/storage/pools.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { checkParameter, listOf, name, nullable, oneOf, parser, shorten, text } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';
import { asOpError, refuseEarly } from '../common/refusals.ts';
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
  kind: oneOf(...pool_kind_names),
  location: text,
  /** The nodes that have the pool, or null for all nodes. */
  nodes: nullable(listOf(name, 1_000)),
});

export const poolAdd: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_POOL_ADD',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ pool_name }) => summary('OP_POOL_ADD', pool_name),
  locks: poolLocks,
  async run(ctx: RunContext, { pool_name, kind, location, nodes }) {
    const uuid = await ctx.uuid('uuid');
    const { stored, up, down } = await ctx.learn('plan', () => {
      asOpError(() => requireLevel('a named storage pool', 6, clusterOf(ctx.state).feature_level));
      const wrong = poolName.safeParse(pool_name).error?.issues[0]?.message;
      checkParameter('pool_name', wrong && `invalid pool name ${shorten(pool_name)}: ${wrong}`);
      const planned = { uuid, name: pool_name, kind, location, nodes: resolveNodes(ctx.state, nodes) };
      refuseEarly(ctx, { type: 'pool-add', time: ctx.wall(), pool: planned });
      return { stored: planned, ...hostsOfPool(ctx.state, planned) };
    });
    if (up.length === 0)
      throw new OpError(
        'OpPrereqError',
        'no node of the pool is online and able to run guests',
        'wrong_state',
      );
    const pool: Pool = { ...stored, origin: 'named' };
    await markStorage(ctx, pool, up, false);
    await ctx.commit('add', [{ type: 'pool-add', time: ctx.wall(), pool: stored }]);
    ctx.pointOfNoReturn();
    await warnOfUnmarked(ctx, pool, down);
    await awaitPoolReports(ctx, pool, up);
    return null;
  },
};
