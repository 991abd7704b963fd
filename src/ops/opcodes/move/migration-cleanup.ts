/**
 * Implements the `cleanup` option of a migration or a failover. Only a migration can leave something behind,
 * because a failover is a single Raft log entry.
 */
import type { RunContext } from '../../engine/op-context.ts';
import { instanceFacts, needInstance } from '../common/lookup.ts';

/** Ends a migration that its job could not roll back completely. The instance stays on its current node. */
export async function cleanUp(ctx: RunContext, ref: string): Promise<null> {
  const { facts, job } = await ctx.learn('plan', () => {
    const instance = needInstance(ctx.state, ref);
    return { facts: instanceFacts(ctx.state, ref), job: instance.migration?.job ?? null };
  });
  const { uuid, owner } = facts;
  if (job === null) {
    await ctx.log(`instance ${facts.name} has no unfinished migration; it is on node ${facts.node_name}`);
    return null;
  }
  await ctx.commit('end', [{ type: 'migration-end', time: ctx.wall(), uuid, job }]);
  ctx.pointOfNoReturn();
  const stays = { instance: uuid, epoch: owner.epoch, disks: [] };
  await ctx.step('stay', owner.node, 'instance.stay', stays);
  await ctx.log(
    `cleaned up the migration of instance ${facts.name} by job ${job}; it stays on node ${facts.node_name}`,
  );
  return null;
}
