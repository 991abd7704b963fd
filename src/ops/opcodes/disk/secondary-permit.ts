/** Applies the rule for giving up copies to a job that changes an instance's secondary replicas. */

import type { Permit } from '../../../config/copies/rule.ts';
import { lossOfSecondary, type SecondaryChange, secondaryRefusal } from '../../../config/copies/secondary.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance } from '../common/lookup.ts';

/**
 * Has the primary node look at its replicas, because a dead host looks healthy until the failover timeout has
 * passed. The change must be the next recorded step of the job, or a new leader would skip this check.
 * @throws OpError with the refusal.
 */
export function permitFor(
  ctx: RunContext,
  { uuid }: InstanceFacts,
  change: SecondaryChange,
): Promise<Permit> {
  return ctx.permit(() => lossOfSecondary(ctx.state, needInstance(ctx.state, uuid), change));
}

/** Lets a plan refuse early what the state alone forbids. */
export function refuseIfForbidden({ state }: RunContext, instance: Instance, change: SecondaryChange): void {
  const found = secondaryRefusal(state, instance, change);
  if (found !== null) throw new OpError('OpPrereqError', found.message, 'wrong_state', found.info);
}
