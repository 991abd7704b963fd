/** Plans the devices of an instance that a request names. */

import type { StateView } from '../../../config/api.ts';
import { device_syntax, readAddress, readDeviceName } from '../../../config/devices/addresses.ts';
import { needDevicePool } from '../../../config/devices/commands.ts';
import { max_devices } from '../../../config/devices/device-schemas.ts';
import { holderOf, memberName, pinsMemory, tiedDevice, whyTooFew } from '../../../config/devices/pools.ts';
import { isPc } from '../../../config/hypervisors/kvm-values.ts';
import { requireLevel } from '../../../config/levels.ts';
import type { DeviceMember, DevicePool, Instance, InstanceDevice } from '../../../config/model.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { shorten, wrongInput } from '../../params.ts';
import { memberProblem } from '../../planning/device-view.ts';
import { OpError } from '../../types.ts';
import { clusterOf, needNode } from '../common/lookup.ts';
import { asOpError, refuseEarly } from '../common/refusals.ts';
import type { DeviceChange } from './device-params.ts';

function poolOf(state: StateView, name: string): DevicePool {
  return asOpError(() => {
    requireLevel('passing a device through', 7, clusterOf(state).feature_level);
    return needDevicePool(state, name);
  });
}

function namedMember(state: StateView, pool: DevicePool, given: string, node: string | null): DeviceMember {
  if (!pool.is_tied)
    throw wrongInput(`a guest gets any free device of pool ${pool.name}, so leave out the address`);
  const named = readDeviceName(given);
  const address = named?.address ?? readAddress(given);
  if (address === null) throw wrongInput(`invalid device ${shorten(given)}: expected ${device_syntax}`);
  const on = named ? needNode(state, named.node).uuid : node;
  const [member, other] = pool.members.filter(
    (each) => each.node === (on ?? each.node) && each.functions.some((one) => one.address === address),
  );
  if (other !== undefined) throw wrongInput(`several nodes have ${address}: expected ${device_syntax}`);
  if (member !== undefined) return member;
  const where = on === null ? '' : ` on node ${needNode(state, on).name}`;
  throw wrongInput(`pool ${pool.name} has no device ${address}${where}; see skein device pool list`);
}

/**
 * Returns the devices after the changes. A new device of a tied pool may still need {@link tieDevices}.
 * @param node The UUID of the instance's node, or null if it has none yet.
 */
export function changeDevices(
  state: StateView,
  before: readonly InstanceDevice[],
  changes: readonly DeviceChange[],
  node: string | null,
): readonly InstanceDevice[] {
  const devices = [...before];
  for (const [verb, which, wanted] of changes) {
    if (verb === 'remove') {
      const gone =
        typeof which === 'number' ? devices.at(which) : devices.findLast(({ pool }) => pool === which);
      if (gone === undefined)
        throw wrongInput(`the instance has no device ${shorten(which)}; see skein instance info`);
      devices.splice(devices.indexOf(gone), 1);
      continue;
    }
    const pool = poolOf(state, wanted.pool);
    const member = wanted.address === undefined ? undefined : namedMember(state, pool, wanted.address, node);
    if (devices.length + wanted.count > max_devices)
      throw wrongInput(`an instance can have at most ${max_devices} devices`);
    const unused = [...Array(max_devices).keys()].filter(
      (at) => !devices.some(({ ordinal }) => ordinal === at),
    );
    for (const ordinal of unused.slice(0, wanted.count))
      devices.push({ pool: pool.name, kind: pool.kind, ordinal, ...(member && { member: member.uuid }) });
  }
  return devices;
}

/** Gives each device of a tied pool that has no member yet a free one, and prefers working ones. */
export function tieDevices(
  { state, ports }: RunContext,
  wanted: readonly InstanceDevice[],
  node: string,
  instance: string,
): readonly InstanceDevice[] {
  const taken = new Set(wanted.map(({ member }) => member));
  return wanted.map((device) => {
    const pool = poolOf(state, device.pool);
    if (!pool.is_tied || device.member !== undefined) return device;
    const isFree = (uuid: string): boolean =>
      !taken.has(uuid) && (holderOf(state, pool.name, uuid)?.uuid ?? instance) === instance;
    const free = pool.members.filter((each) => each.node === node && isFree(each.uuid));
    const member = free.find((each) => memberProblem(state, each, ports.live(node)) === null) ?? free[0];
    if (member === undefined)
      throw wrongInput(
        `node ${needNode(state, node).name} has no free device of pool ${pool.name}; add one to the pool, or move the instance to another node first`,
      );
    taken.add(member.uuid);
    return { ...device, member: member.uuid };
  });
}

/** Returns an existing instance's devices after the changes, or null if there are none. */
export function planPassed(
  ctx: RunContext,
  { uuid, owner, devices: before = [] }: Instance,
  changes: readonly DeviceChange[],
): { readonly devices: readonly InstanceDevice[] } | null {
  if (changes.length === 0) return null;
  const devices = tieDevices(ctx, changeDevices(ctx.state, before, changes, owner.node), owner.node, uuid);
  refuseEarly(ctx, { type: 'instance-devices', time: ctx.wall(), uuid, devices });
  return { devices };
}

/** @throws OpError if other instances have taken the devices that an offline instance gave up */
export function checkStillFree(state: StateView, instance: Instance): void {
  for (const { pool } of instance.devices ?? []) {
    const shortage = whyTooFew(state, instance, poolOf(state, pool));
    if (shortage !== null) throw new OpError('OpPrereqError', shortage, 'insufficient_resources');
  }
}

/** @throws OpError if the instance has devices, but its machine has no PCI bus for them */
export function checkPciBus(
  state: StateView,
  instance: Pick<Instance, 'hypervisor' | 'os' | 'hvparams' | 'devices'>,
): void {
  if (instance.devices?.length && !isPc(fillHvParams(clusterOf(state), instance)))
    throw wrongInput('an instance with devices needs the machine type pc or q35; see -H machine_version');
}

/** Returns what an instance loses by the devices that it gains, as warnings. */
export function deviceLosses(
  state: StateView,
  before: readonly InstanceDevice[] | undefined,
  { devices = [] }: Pick<Instance, 'devices'>,
): readonly string[] {
  const added = { devices: devices.filter((device) => !before?.includes(device)) };
  if (added.devices.length === 0) return [];
  const tie = tiedDevice({ devices });
  const member = tie && state.get('device_pools', tie.pool)?.members.find(({ uuid }) => uuid === tie.member);
  return [
    `with a device, the instance cannot be migrated live${pinsMemory(added) ? ', and its memory cannot be ballooned' : ''}`,
    member
      ? `it is tied to device ${memberName(state, member)}, so it cannot fail over or move`
      : 'while it is HA-managed, it does not survive an outage of the network: if its node loses its lease, it is killed instead of paused',
    "backups and security groups do not cover a device's data or traffic",
  ];
}
