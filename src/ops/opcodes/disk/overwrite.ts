/** The steps around overwriting the disks of a stopped instance, for a rollback or a restore in place. */

import type { RunContext } from '../../engine/op-context.ts';
import type { InstanceFacts } from '../common/lookup.ts';
import { checkPrimaryReplicas } from './check-primary.ts';

function mark(
  ctx: RunContext,
  name: string,
  { uuid, owner }: InstanceFacts,
  by: string | null,
): Promise<unknown> {
  return ctx.commit(name, [
    { type: 'instance-overwrite', time: ctx.wall(), uuid, if_epoch: owner.epoch, by },
  ]);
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
): Promise<void> {
  await checkPrimaryReplicas(ctx, facts.uuid);
  await mark(ctx, 'overwrite-begin', facts, by);
  await write();
  await endOverwrite(ctx, facts);
}

/** Records that the disks are complete, so that the instance may start again. */
export async function endOverwrite(ctx: RunContext, facts: InstanceFacts): Promise<void> {
  await mark(ctx, 'overwrite-end', facts, null);
}
