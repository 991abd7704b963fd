/** The steps around overwriting the disks of a stopped instance, for a rollback or a restore in place. */

import type { StateView } from '../../../config/api.ts';
import { permitted, withoutData } from '../../../config/copies/permitted.ts';
import { levelHas } from '../../../config/levels.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { clusterOf, type InstanceFacts } from '../common/lookup.ts';
import { checkPrimaryReplicas } from './check-primary.ts';
import { permitFor } from './secondary-permit.ts';

/** A part of a job's plan. */
export interface Unwritten {
  /**
   * The UUIDs of the disks that keep their data, and with it a recorded difference between their replicas.
   */
  readonly unwritten?: readonly string[];
}

/** Call it inside `ctx.learn`. Below feature level 7, an overwrite forgets no difference. */
export function unwrittenDisks(
  state: StateView,
  all: readonly string[],
  written: readonly string[],
): Unwritten {
  const unwritten = all.filter((uuid) => !written.includes(uuid));
  const is_known = levelHas(clusterOf(state).feature_level, 'the protection of replicas that differ');
  return is_known && unwritten.length > 0 ? { unwritten } : {};
}

/**
 * Marks the secondary replicas as out of sync and blocks every start, runs `write`, and allows starts again
 * if that succeeded. The old data is lost from here on, so the caller must first run `refuseUnlessDown` and
 * `awaitDown`, and check the source of the new data.
 * @param by The name of the operation, such as `the rollback to snapshot monday`. It is used in the message
 * "… has not finished".
 */
export async function overwriteDisks(
  ctx: RunContext,
  facts: InstanceFacts,
  by: string,
  write: () => Promise<unknown>,
  unwritten?: Unwritten['unwritten'],
): Promise<void> {
  await checkPrimaryReplicas(ctx, facts.uuid);
  const { uuid, owner } = facts;
  const permit = await permitFor(ctx, facts, 'restore');
  await ctx.commit('overwrite-begin', [
    permitted(permit, { type: 'instance-overwrite', time: ctx.wall(), uuid, if_epoch: owner.epoch, by }),
  ]);
  await write();
  await endOverwrite(ctx, facts, unwritten);
}

/** Records that the disks are complete, so that the instance may start again. */
export async function endOverwrite(
  ctx: RunContext,
  { uuid, owner }: InstanceFacts,
  unwritten?: Unwritten['unwritten'],
): Promise<void> {
  await ctx.commit('overwrite-end', [
    withoutData({
      type: 'instance-overwrite',
      time: ctx.wall(),
      uuid,
      if_epoch: owner.epoch,
      by: null,
      ...(unwritten && { unwritten }),
    }),
  ]);
}
