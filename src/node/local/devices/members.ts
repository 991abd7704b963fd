/** Compares the members of device pools with what this host has. This file does no I/O. */

import type { StateView } from '../../../config/api.ts';
import { kindOf } from '../../../config/devices/addresses.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import type { DeviceMember, DevicePool } from '../../../config/model.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import type { HostDevice, HostStorage } from '../../../drivers/devices/types.ts';

export interface OwnMember extends DeviceMember {
  readonly pool: DevicePool;
}

export function ownMembers(state: StateView, node: string): readonly OwnMember[] {
  return state
    .list('device_pools')
    .flatMap((pool) => pool.members.flatMap((member) => (member.node === node ? [{ ...member, pool }] : [])));
}

export function hostStorage(state: StateView, node: string): HostStorage {
  const on_lvm = nodePools(state, node).filter(({ kind }) => kind === 'vg' || kind === 'thin');
  const adopted = state.list('disks').filter(({ dev_type }) => templateOf(dev_type).adoption === 'only');
  return {
    volume_groups: on_lvm.map(({ location }) => location.split('/')[0]!),
    block_devices: adopted.map(({ logical_id }) => String(logical_id[1])),
  };
}

const idsOf = ({ functions }: Pick<HostDevice, 'functions'>): string =>
  functions.map(({ id }) => id).join('+');

/** Returns why the device is not the member, or null if it is. */
function whyAnother(member: DeviceMember, device: HostDevice): string | null {
  const remedy = 'find it with skein device list, and add it to its pool again';
  if (idsOf(device) !== idsOf(member))
    return `its address now has ${idsOf(device)} instead of ${idsOf(member)}; ${remedy}`;
  if (member.serial === undefined)
    return (member.path ?? device.path) === device.path
      ? null
      : `its address now belongs to another slot; ${remedy}`;
  // The serial number was compared when Skein bound a PCI device, and a replaced device would be unbound.
  const was_compared = device.is_bound && !device.is_bound_by_host && kindOf(device.address) === 'pci';
  if (device.serial === member.serial || was_compared) return null;
  return device.serial === undefined
    ? "its serial number cannot be read; load the host's driver for it, or add it to its pool again"
    : `its address now has the serial number ${device.serial} instead of ${member.serial}; ${remedy}`;
}

/** Whether another USB device has the same model and serial number, so that only its port identifies it. */
export const hasTwin = (device: HostDevice, devices: readonly HostDevice[]): boolean =>
  kindOf(device.address) === 'usb' &&
  devices.some(
    (other) => other !== device && other.serial === device.serial && idsOf(other) === idsOf(device),
  );

/** Returns the member's device, or why it is missing. */
export function findMember(member: DeviceMember, devices: readonly HostDevice[]): HostDevice | string {
  const there = devices.find(({ address }) => address === member.address);
  const why = there
    ? whyAnother(member, there)
    : 'it is missing, or its driver hangs; plug it in, or remove it from its pool';
  if (why === null) return there!;
  // Cheap USB devices share their serial numbers, so only a number that one device has is followed.
  const moved = devices.filter(
    (device) => kindOf(device.address) === 'usb' && device.serial && whyAnother(member, device) === null,
  );
  return member.serial !== undefined && moved.length === 1 ? moved[0]! : why;
}

/** Returns each member's device. A device that fits two members belongs to the one at its address. */
export function findMembers(
  members: readonly DeviceMember[],
  devices: readonly HostDevice[],
): ReadonlyMap<string, HostDevice | string> {
  const found = new Map(members.map((member) => [member.uuid, findMember(member, devices)]));
  const taken = new Set<HostDevice>();
  const isAtHome = ({ uuid, address }: DeviceMember): boolean =>
    (found.get(uuid) as Partial<HostDevice>).address === address;
  for (const member of [...members.filter(isAtHome), ...members.filter((each) => !isAtHome(each))]) {
    const device = found.get(member.uuid)!;
    if (typeof device === 'string') continue;
    if (taken.has(device)) found.set(member.uuid, findMember(member, []));
    taken.add(device);
  }
  return found;
}
