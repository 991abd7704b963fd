/**
 * Frees retired disks and NICs once no guest uses them. A device is retired if its removal was deferred until
 * the instance's next start (src/config/instances/apply-retired.ts). For an instance without retired devices,
 * these functions add nothing to the job's recorded steps.
 */
import type { StateView } from '../../../config/api.ts';
import type { Instance, Nic } from '../../../config/model.ts';
import type { NicSpec } from '../../../drivers/network/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { OpError } from '../../types.ts';
import { type InstanceFacts, instanceFacts } from '../common/lookup.ts';
import { announceRemoval, removeFormer } from '../disk/former-disks.ts';

/**
 * Frees the retired devices. Call it only after the guest is known to have stopped.
 * @param prefix A prefix for the step names that is unique within the opcode.
 */
export async function releaseRetired(ctx: RunContext, facts: InstanceFacts, prefix: string): Promise<void> {
  if (facts.retired === undefined) return;
  // The facts are read again, because an earlier part of this opcode may already have freed the devices.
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
 * Frees the retired devices after a start, unless the guest still uses them. The node is asked, because a
 * start has no effect on a guest that is already running.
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

/**
 * Whether Skein's DNS still returns the address of a retired NIC. That must end as soon as a hotplug has
 * replaced the NIC.
 */
export function servesRetiredNic(state: StateView, { retired }: Instance): boolean {
  return retired?.nics.some(({ network }) => state.get('networks', network ?? '')?.dhcp) ?? false;
}

/** Whether the guest's NIC `running` is `nic`, with the same addresses and network. */
export function isRunningAs(nic: Nic, running: NicSpec): boolean {
  return (
    nic.uuid === running.uuid &&
    nic.mac === running.mac &&
    nic.ip === running.ip &&
    String(nic.more_ips ?? []) === String(running.more_ips ?? []) &&
    nic.network === (running.network?.uuid ?? null)
  );
}
