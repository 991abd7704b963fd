/** Removes a named storage pool that holds nothing. Only its markers are deleted from the storage. */

import { withoutData } from '../../../config/copies/permitted.ts';
import { poolContents } from '../../../config/storage/pool-contents.ts';
import { configuredPools } from '../../../config/storage/pools.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { name, parser } from '../../params.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import { clusterOf } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { hostsOfPool, poolLocks } from './pool-steps.ts';

const parse = parser({ pool_name: name });

const former_disks_timeout_ms = 30_000;

/** After a drain, the hosts need a moment to report that they have deleted the former disks. */
async function awaitFormerDisks(ctx: RunContext, name: string): Promise<void> {
  const pool = configuredPools(clusterOf(ctx.state)).find((each) => each.name === name);
  const contents = () => (pool === undefined ? [] : [...poolContents(ctx.state, pool)]);
  if (contents().length === 0 || contents().some(({ is_former }) => !is_former)) return;
  await ctx.until(() => contents().length === 0, former_disks_timeout_ms, 'the deletion of former disks');
}

export const poolRemove: Opcode<ReturnType<typeof parse>> = {
  id: 'OP_POOL_REMOVE',
  version: 1,
  rights: 'cluster',
  parse,
  summary: ({ pool_name }) => summary('OP_POOL_REMOVE', pool_name),
  locks: poolLocks,
  async run(ctx: RunContext, { pool_name }) {
    const command = withoutData({ type: 'pool-remove', time: ctx.wall(), name: pool_name });
    const { pool, nodes } = await ctx.learn('plan', async () => {
      await awaitFormerDisks(ctx, pool_name);
      refuseEarly(ctx, command);
      const found = configuredPools(clusterOf(ctx.state)).find((each) => each.name === pool_name)!;
      const works = (node: string): boolean => !ctx.ports.live(node)?.pools?.[pool_name]?.disk_problem;
      return { pool: found, nodes: hostsOfPool(ctx.state, found).up.filter(works) };
    });
    await ctx.commit('remove', [command]);
    ctx.pointOfNoReturn();
    await Promise.all(
      nodes.map((node, at) =>
        ctx.step(`unmark-${at}`, node, 'pool.unmark', { pool }, { tolerate_lost: true }),
      ),
    );
    return null;
  },
};
