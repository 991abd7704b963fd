/**
 * Replaces the primary replica of DRBD disks. The replica on the instance's primary node must always be in
 * sync, so another job moves the instance to its secondary node, rebuilds the replica that it has left, and
 * moves it back.
 */

import { usesDrbd } from '../../../config/disk-templates.ts';
import { nodesInSync } from '../../../config/ha/protected.ts';
import type { OpInput } from '../../../config/model.ts';
import { because, type ErrorInfo } from '../../../errors/error-info.ts';
import { submitChildren } from '../../engine/child-jobs.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { previewChild } from '../../preview/child-moves.ts';
import { OpError } from '../../types.ts';
import { needInstance } from '../common/lookup.ts';

function planOps({ state }: RunContext, ref: string): readonly OpInput[] {
  const { name, disk_template, admin_state, disks } = needInstance(state, ref);
  const refuse = (why: string, info?: ErrorInfo): OpError =>
    new OpError(
      'OpPrereqError',
      `the primary replica of instance ${name} cannot be replaced: ${why}`,
      'wrong_state',
      info,
    );
  if (!usesDrbd(disk_template))
    throw refuse(`it has disk template ${disk_template}, and only real DRBD supports this`);
  if (nodesInSync(disks.flatMap((uuid) => state.get('disks', uuid) ?? []))?.size !== 2)
    throw refuse('its secondary replica is not in sync', because('replica-out-of-sync'));
  const instance = { instance_name: name };
  const move = { ...instance, OP_ID: admin_state === 'up' ? 'OP_INSTANCE_MIGRATE' : 'OP_INSTANCE_FAILOVER' };
  const replace = { ...instance, OP_ID: 'OP_INSTANCE_REPLACE_DISKS', mode: 'replace_on_secondary' };
  return [move, replace, { ...instance, OP_ID: 'OP_INSTANCE_AWAIT_SYNC' }, move];
}

export async function replacePrimary(
  ctx: RunContext,
  ref: string,
): Promise<{ readonly jobs: readonly (readonly [true, number])[] }> {
  const ops = await ctx.learn('plan-primary', () => planOps(ctx, ref));
  await ctx.log('the instance moves to its secondary node while its primary replica is rebuilt');
  ctx.intend((preview) => previewChild(preview, needInstance(ctx.state, ref).name, ops));
  ctx.pointOfNoReturn();
  const jobs = await submitChildren(
    ctx,
    'replace',
    [ops],
    `replacement of a primary replica, job ${ctx.job}`,
  );
  return { jobs: jobs.map((id) => [true, id] as const) };
}
