/**
 * Decides when a guest gets the disk and NIC changes of `instance modify`: by hotplug if its hypervisor
 * supports that, or otherwise at its next start. In the latter case, removed devices stay reserved until the
 * guest has stopped (src/config/instances/apply-retired.ts).
 */

import { levelHasCommand } from '../../../../config/commands.ts';
import { isReplicated } from '../../../../config/disk-templates.ts';
import { isTrafficName } from '../../../../config/firewall/filter-params.ts';
import { because } from '../../../../errors/error-info.ts';
import type { RunContext } from '../../../engine/op-context.ts';
import { OpError } from '../../../types.ts';
import type { NodeVerbs } from '../../../verbs/node-verbs.ts';
import { clusterOf, factsOfAny, type InstanceFacts } from '../../common/lookup.ts';
import { appliesAtOnce } from '../../disk/own-params.ts';
import { type DeviceChange, gives, takes } from './device-changes.ts';

export interface PlugWish {
  /** Null is treated as true, which is Ganeti's default since 3.1, unless `hotplug_if_possible` is set. */
  readonly hotplug: boolean | null;
  readonly hotplug_if_possible: boolean;
}

interface Changes {
  readonly disks: readonly DeviceChange[];
  readonly nics: readonly DeviceChange[];
}

export interface Plugging {
  /** `down` means that no guest is expected to run, which must be verified before a device is changed. */
  readonly when: 'now' | 'next-start' | 'down';
  /** Whether a NIC can be connected to another bridge without being unplugged from the guest. */
  readonly reconnects: boolean;
}

export const later: Plugging = { when: 'next-start', reconnects: false };
const down: Plugging = { when: 'down', reconnects: false };

type PlugChange = NodeVerbs['instance.may-plug']['args']['change'];

const keepsDevice = ({ verb, fields }: DeviceChange): boolean =>
  verb === 'modify' &&
  Object.keys(fields).every((key) => key === 'name' || appliesAtOnce(key) || isTrafficName(key));

/** Whether the change needs neither hotplug nor a restart. */
export const keepsDevices = ({ disks, nics }: Changes): boolean => [...disks, ...nics].every(keepsDevice);

/**
 * Summarizes what must be hotplugged. A modified disk does not count, because a change of its mode waits for
 * the next start.
 */
function changeOf({ disks, nics }: Changes): PlugChange {
  const all = [...disks, ...nics];
  return {
    disks: disks.some(({ verb }) => verb !== 'modify'),
    nics: nics.some((change) => !keepsDevice(change)),
    more: Math.max(0, all.filter(gives).length - all.filter(takes).length),
  };
}

function refusal({ name }: InstanceFacts, why: string): OpError {
  return new OpError(
    'OpPrereqError',
    `instance ${name} is running: ${why}; to change it while stopped, first run skein instance shutdown ${name}`,
    'wrong_state',
    because('instance-running', { instance: name }),
  );
}

/**
 * Decides when the changes take effect. If the guest is running, its host is asked whether hotplug is
 * possible.
 * @throws OpError if the changes can be applied neither now nor at the next start.
 */
export async function whenToPlug(
  ctx: RunContext,
  instance: string,
  given: Changes & PlugWish,
): Promise<Plugging> {
  if (keepsDevices(given)) return down;
  const facts = await ctx.learn('guest', () => ({
    ...factsOfAny(ctx.state, instance),
    may_retire: levelHasCommand(clusterOf(ctx.state).feature_level, 'devices-retire'),
  }));
  if (facts.admin_state !== 'up') return down;
  const change = changeOf(given);
  if (!change.disks && !change.nics) return later;
  const mirrored = change.disks && isReplicated(facts.disk_template);
  // Mirroring would have to stop while the guest runs, but the guest might keep the disk anyway and continue
  // to write to it.
  if (mirrored && given.disks.some(takes)) throw refusal(facts, 'a mirrored disk cannot be hot-unplugged');
  const { hotplug, hotplug_if_possible } = given;
  const must = hotplug ?? !hotplug_if_possible;
  const { problem, able = [] } =
    must || hotplug_if_possible ? await askHost(ctx, facts, change) : { problem: 'hotplug is turned off' };
  const too_old = mirrored && problem === null && !able.includes('mirrored');
  if (problem === null && !too_old) return { when: 'now', reconnects: able.includes('reconnect') };
  const loses = [...given.disks, ...given.nics].some(takes);
  const takes_away = loses || given.nics.some((each) => each.verb === 'modify' && !keepsDevice(each));
  if (takes_away && !facts.may_retire)
    throw refusal(
      facts,
      `the device cannot be hot-unplugged or changed (${problem}), and deferring the change to the next start needs feature level 3 (skein cluster upgrade)`,
    );
  // A mirrored disk cannot wait for the next start, because the configuration would expect a resync that no
  // host performs.
  if (mirrored)
    throw refusal(
      facts,
      `a mirrored disk can only be added by hotplug, which is not possible (${problem ?? 'the node runs an older release'})`,
    );
  if (must)
    throw refusal(
      facts,
      `hotplug is not possible (${problem}); use --hotplug-if-possible to apply the change at the next start`,
    );
  await ctx.log(`not hotplugged: ${problem}`);
  return later;
}

function askHost(
  ctx: RunContext,
  facts: InstanceFacts,
  change: PlugChange,
): Promise<NodeVerbs['instance.may-plug']['result']> {
  const { uuid: instance, name, hypervisor, owner } = facts;
  const asked = { instance, name, hypervisor, change };
  return ctx.step('may-plug', owner.node, 'instance.may-plug', asked);
}

/**
 * Unplugs devices from the guest, before they are removed from the configuration. A rollback plugs them in
 * again.
 * @param cables The NICs that stay plugged in, but will be connected to another bridge.
 */
export async function unplug(
  ctx: RunContext,
  { uuid: instance, owner }: InstanceFacts,
  devices: readonly string[],
  cables: readonly string[],
): Promise<void> {
  if (devices.length + cables.length === 0) return;
  const { epoch } = owner;
  const args = { instance, epoch, devices, ...(cables.length === 0 ? {} : { cables }) };
  const undo = {
    verb: 'instance.plug',
    args: { instance, epoch, devices: [...devices, ...cables] },
  } as const;
  await ctx.step('unplug', owner.node, 'instance.unplug', args, { undo });
}

/**
 * Plugs devices into the guest, after they were added to the configuration. If this fails, the guest gets
 * them at its next start.
 */
export async function plug(
  ctx: RunContext,
  { uuid: instance, name, owner }: InstanceFacts,
  devices: readonly string[],
): Promise<void> {
  if (devices.length === 0) return;
  const args = { instance, epoch: owner.epoch, devices };
  try {
    await ctx.step('plug', owner.node, 'instance.plug', args, { tolerate_lost: true });
  } catch (error) {
    if (!(error instanceof OpError)) throw error;
    throw new OpError(
      'OpExecError',
      `instance ${name} was modified, but hotplug failed, so the change takes effect at the next start (skein instance reboot): ${error.message}`,
    );
  }
}
