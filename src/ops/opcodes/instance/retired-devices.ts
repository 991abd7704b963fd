/**
 * Frees the disks and NICs that were taken from an instance for its next start, once no guest uses them
 * (src/config/instances/apply-retired.ts). An instance without any costs no step.
 */
import type { StateView } from '../../../config/api.ts';
import type { Instance, Nic } from '../../../config/model.ts';
import type { NicSpec } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, instanceFacts } from '../common/lookup.ts';
import { announceRemoval, removeFormer } from '../disk/former-disks.ts';

/** After its guest is known to have ended. @param prefix of its steps, unique within the op */
export async function releaseRetired(ctx: RunContext, facts: InstanceFacts, prefix: string): Promise<void> {
  if (facts.retired === undefined) return;
  // An earlier part of this op may have done it.
  const { retired, owner, uuid } = await ctx.learn(`${prefix}facts`, () =>
    instanceFacts(ctx.state, facts.uuid),
  );
  if (retired === undefined) return;
  const removed = retired.disks.filter(({ keep }) => !keep).map(({ template, spec }) => ({ template, spec }));
  if (removed.length > 0) await announceRemoval(ctx, removed, [owner.node], prefix);
  await ctx.commit(`${prefix}release`, [{ type: 'devices-release', time: ctx.wall(), uuid }]);
  if (removed.length > 0) await removeFormer(ctx, removed, owner.node, [], prefix);
}

/**
 * After a start, which does nothing to a guest that runs already: so its node is asked what the guest has.
 */
export async function releaseUnused(ctx: RunContext, facts: InstanceFacts, node: string): Promise<void> {
  const { uuid: instance, name, hypervisor, retired } = facts;
  if (retired === undefined) return;
  const described = await ctx
    .step('started-with', node, 'instance.describe', { instance, name, hypervisor }, { tolerate_lost: true })
    .catch((error: unknown) => {
      if (error instanceof OpError) return null;
      throw error;
    });
  if (described === null) return;
  const { disks, nics } = described.guest;
  const in_use =
    disks.some(({ uuid }) => retired.disks.some(({ spec }) => spec.uuid === uuid)) ||
    nics.some((running) => retired.nics.some((nic) => isRunningAs(nic, running)));
  if (!in_use) await releaseRetired(ctx, facts, 'started-');
}

/** Whether DNS answers with a retired address. That must end as soon as a hotplug has replaced the NIC. */
export function servesRetiredNic(state: StateView, { retired }: Instance): boolean {
  return retired?.nics.some(({ network }) => state.get('networks', network ?? '')?.dhcp) ?? false;
}

/** Whether a guest's NIC has the addresses that this one reserves. */
export function isRunningAs(nic: Nic, running: NicSpec): boolean {
  return (
    nic.uuid === running.uuid &&
    nic.mac === running.mac &&
    nic.ip === running.ip &&
    String(nic.more_ips ?? []) === String(running.more_ips ?? []) &&
    nic.network === (running.network?.uuid ?? null)
  );
}
