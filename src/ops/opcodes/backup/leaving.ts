/** The steps that are shared by the jobs in which an instance leaves or enters the cluster. */

import { leavingRefusal } from '../../../config/copies/leaving.ts';
import type { UnsettledMove } from '../../../config/instances/tables.ts';
import { unsettledAdvice } from '../../../config/instances/unsettled-move.ts';
import { levelHas } from '../../../config/levels.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needInstance } from '../common/lookup.ts';
import { setAdminState } from '../instance/instance-steps.ts';

type Stage = UnsettledMove['stage'];

/** Refuses before the guest is stopped if the removal would be refused. Call it inside `ctx.learn`. */
export function checkLeaving({ state }: RunContext, uuid: string): void {
  const found = leavingRefusal(state, needInstance(state, uuid));
  if (found !== null) throw new OpError('OpPrereqError', found.message, 'wrong_state', found.info);
}

/** Keeps the instance offline, whatever happens to the job. It passes the point of no return. */
export async function holdOffline(ctx: RunContext, uuid: string, stage: Stage): Promise<void> {
  ctx.pointOfNoReturn();
  await ctx.commitNow('hold', () => [
    setAdminState(ctx, uuid, 'down', 'admin'),
    setAdminState(ctx, uuid, 'offline', 'admin'),
    ...(levelHas(clusterOf(ctx.state).feature_level, 'an unsettled move between clusters')
      ? [{ type: 'instance-move-unsettled', time: ctx.wall(), uuid, stage, job: ctx.job } as const]
      : []),
  ]);
}

/** Ends {@link holdOffline}. The instance is set online first, because only that removes its mark. */
export async function endHold(
  ctx: RunContext,
  uuid: string,
  admin_state: Instance['admin_state'] = 'down',
  source: Instance['admin_state_source'] = 'admin',
): Promise<void> {
  await ctx.commit('end-hold', [
    setAdminState(ctx, uuid, 'down', source),
    setAdminState(ctx, uuid, admin_state, source),
  ]);
}

export function unsettledText(name: string, stage: Stage, cause: string): string {
  const { text, next } = unsettledAdvice(name, stage);
  return `${cause}. ${text} ${next}`;
}

export const unsettledError = (name: string, stage: Stage, cause: string): OpError =>
  new OpError('OpExecError', unsettledText(name, stage, cause), 'environment_error');

/** Returns the message of a failed step. Any other error is not the job's to handle. */
export function causeOf(error: unknown): string {
  if (error instanceof OpError) return error.message;
  throw error;
}
