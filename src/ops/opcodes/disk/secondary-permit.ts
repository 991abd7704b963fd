/** Applies the rule for giving up copies to a job that changes an instance's secondary replicas. */

import type { Permit } from '../../../config/copies/rule.ts';
import { lossOfSecondary, type SecondaryChange, secondaryRefusal } from '../../../config/copies/secondary.ts';
import type { Instance } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, needInstance } from '../common/lookup.ts';
import { primaryHangs } from './stalled-storage.ts';

/**
 * Has the primary node look at its replicas, because a dead host looks healthy until the failover timeout has
 * passed. The change must be the next recorded step of the job, or a new leader would skip this check.
 * @throws OpError with the refusal.
 */
export function permitFor(
  ctx: RunContext,
  { uuid, name, node_name }: InstanceFacts,
  change: SecondaryChange,
): Promise<Permit> {
  const { state, ports } = ctx;
  return ctx.permit(() => {
    const instance = needInstance(state, uuid);
    const is_in_sync = instance.disks.every((disk) => state.get('disks', disk)?.mirror?.in_sync.length === 2);
    // Storage on which only writes hang would pass the primary node's check.
    if (is_in_sync && primaryHangs(instance, ports.live(instance.owner.node)))
      throw new OpError(
        'OpPrereqError',
        `instance ${name} needs its secondary replica, because the storage of node ${node_name} does not answer; first run: skein instance failover ${name}`,
        'wrong_state',
      );
    return lossOfSecondary(state, instance, change);
  });
}

/** Lets a plan refuse early what the state alone forbids. */
export function refuseIfForbidden({ state }: RunContext, instance: Instance, change: SecondaryChange): void {
  const found = secondaryRefusal(state, instance, change);
  if (found !== null) throw new OpError('OpPrereqError', found.message, 'wrong_state', found.info);
}
