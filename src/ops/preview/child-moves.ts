/** Previews the child jobs of the operations that move many instances. */
import type { OpInput } from '../../config/model.ts';
import { hasReason } from '../../errors/error-info.ts';
import type { Named } from '../../placement/maintenance/maintenance-plan.ts';
import { resyncObstacle } from '../opcodes/disk/secondary-replica.ts';
import { withoutTarget } from '../planning/move-op.ts';
import type { Preview } from './preview-types.ts';

/** A move waits for a resync that can finish, so its preview assumes that it has. */
export function supposeResync({ cluster, context }: Preview, uuid: string): void {
  if (resyncObstacle(context, uuid) === null) cluster.setInSync(uuid);
}

/** Previews a job for one instance, and records its refusal. Resolves to whether it would succeed. */
export async function previewChild(
  preview: Preview,
  instance: string,
  ops: OpInput | readonly OpInput[],
): Promise<boolean> {
  const error = await preview.job(ops);
  if (error !== null) preview.refuse(instance, error);
  return error === null;
}

/**
 * As {@link previewChild}, for a move.
 * @param may_choose Whether another node replaces a target that lacks something, as in `runPlannedMove`.
 */
export async function previewMove(
  preview: Preview,
  { name, uuid }: Named,
  op: OpInput,
  may_choose: boolean,
): Promise<boolean> {
  supposeResync(preview, uuid);
  const error = await preview.job(op);
  if (error === null) return true;
  if (may_choose && hasReason(error, 'node-unsuitable'))
    return previewChild(preview, name, withoutTarget(op));
  preview.refuse(name, error);
  return false;
}
