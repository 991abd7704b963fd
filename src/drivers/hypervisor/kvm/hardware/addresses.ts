/**
 * Places the disks and NICs of a guest that is about to boot, and tells where a guest has them. This module
 * does no I/O.
 */

import { type Bus, diskBus, isPci, nicBus, pciBus } from '../../../../config/hypervisors/kvm-buses.ts';
import type { Observation } from '../../../../config/instances/machine/schemas.ts';
import type { GuestSpec } from '../../types.ts';
import { diskControllers, rootBus } from './controllers.ts';
import { idePorts, sataPorts } from './drive-ports.ts';
import { deviceId, diskName, likeGaneti, netName, serialSeen } from './guest-devices.ts';
import { withSlots } from './pci-slots.ts';
import { hasKnownIds, withRecordedIds } from './scsi-ids.ts';

/** The answer to QMP's `query-pci`. */
export type PciBuses = readonly { readonly devices: readonly { slot: number; qdev_id: string }[] }[];

export const withAddresses = (guest: GuestSpec): GuestSpec => withRecordedIds(withSlots(guest));

const dataDisksOf = ({ disks }: GuestSpec): GuestSpec['disks'] => disks.filter(({ role }) => !role);

/**
 * Whether QEMU has placed some of the guest's PCI devices, so that only QEMU knows where they are. It never
 * chooses the bridge, whose slots are those that a record can have for a guest with one.
 */
export function isPlacedByQemu(guest: GuestSpec): boolean {
  const { hvparams } = guest;
  const devices = [
    ...(isPci(diskBus(hvparams)) ? dataDisksOf(guest) : []),
    ...(nicBus(hvparams) ? guest.nics : []),
  ];
  return pciBus(hvparams) !== 'bridge' && devices.some(({ slot }) => slot === undefined);
}

/** @param pci Needed if {@link isPlacedByQemu}. */
export function devicesOf(guest: GuestSpec, pci: PciBuses = []): Observation['devices'] {
  const { hvparams } = guest;
  const onRootBus = (name: string): number | undefined =>
    pciBus(hvparams) === 'bridge'
      ? undefined
      : pci[0]?.devices.find(({ qdev_id }) => qdev_id === deviceId(name))?.slot;
  const at = (bus: Bus | undefined, slot: number | undefined) =>
    bus !== undefined && slot !== undefined && { address: { bus, slot } };
  const bus = diskBus(hvparams);
  const disks = dataDisksOf(guest);
  // Revision 1 leaves IDE drives to QEMU, and the next start gives them other positions in any case.
  const ports = likeGaneti(hvparams) ? [...sataPorts(guest).disks, ...idePorts(guest).disks] : [];
  function diskSlot(index: number): number | undefined {
    if (isPci(bus)) return onRootBus(diskName(disks, index));
    return bus === 'scsi' && hasKnownIds(hvparams) ? index : ports[index]?.slot;
  }
  return [
    ...disks.map((disk, index) => ({
      uuid: disk.uuid,
      serial: serialSeen(disk),
      ...at(bus, disk.slot ?? diskSlot(index)),
    })),
    ...guest.nics.map((nic, index) => ({
      uuid: nic.uuid,
      ...at(nicBus(hvparams), nic.slot ?? onRootBus(netName(guest.nics, index))),
    })),
  ];
}

/** Returns the addresses of the disks' controllers, or nothing if the disks have none that QEMU places. */
export function controllersOf(guest: GuestSpec, pci: PciBuses): Pick<Observation, 'controllers'> {
  const controllers = diskControllers(guest).flatMap((id) => {
    const slot = pci[0]?.devices.find(({ qdev_id }) => qdev_id === id)?.slot;
    return slot === undefined ? [] : { bus: rootBus(guest), slot };
  });
  return controllers.length > 0 ? { controllers } : {};
}
