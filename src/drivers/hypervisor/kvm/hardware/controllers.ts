/**
 * The SCSI and SATA controllers of a guest. QEMU chooses their slots, which depend on the devices before
 * them. A controller of disks is pinned once the record of the machine has its slot. This module does no I/O.
 */

import { chipsetOf, diskBus } from '../../../../config/hypervisors/kvm-buses.ts';
import { claimedPciSlots, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import type { Address } from '../../../../config/instances/machine/schemas.ts';
import type { GuestSpec } from '../../types.ts';
import { sataControllerIds, sataPorts } from './drive-ports.ts';
import { likeGaneti, scsiController, str } from './guest-devices.ts';

export const rootBus = ({ hvparams }: GuestSpec): Address['bus'] =>
  chipsetOf(hvparams) === 'q35' ? 'pcie' : 'pci';

/** Returns QEMU's IDs of the controllers that have disks, in the order of the record. */
export function diskControllers(guest: GuestSpec): readonly string[] {
  if (!likeGaneti(guest.hvparams)) return [];
  if (diskBus(guest.hvparams) === 'scsi') return [scsiController(guest.hvparams)];
  return sataControllerIds({ disks: sataPorts(guest).disks, cdroms: [] });
}

function pinOf(guest: GuestSpec, id: string): number | undefined {
  const address = guest.controllers?.[diskControllers(guest).indexOf(id)];
  if (address?.bus !== rootBus(guest)) return undefined;
  // QEMU creates the display before any other device, in the first slot after the chipset.
  const display_slot = address.bus === 'pci' ? 2 : 1;
  const is_displaced = address.slot <= display_slot && guest.hvparams['vga'] !== 'none';
  const claimed = claimedPciSlots(extraOptions(str(guest.hvparams, 'kvm_extra')));
  // After a change of the bus, a disk or a NIC may have been recorded in that slot.
  const is_taken = [...guest.disks, ...guest.nics].some(
    ({ place }) => place?.address?.bus === address.bus && place.address.slot === address.slot,
  );
  return is_displaced || is_taken || claimed.includes(address.slot) ? undefined : address.slot;
}

/** @param is_pinned Whether the caller is at the place of the pinned devices, which come first. */
function controller(guest: GuestSpec, driver: string, id: string, is_pinned: boolean): readonly string[] {
  const slot = pinOf(guest, id);
  if (is_pinned !== (slot !== undefined)) return [];
  return ['-device', `${driver},id=${id}${slot === undefined ? '' : `,addr=${slot.toString(16)}`}`];
}

export function scsi(guest: GuestSpec, is_pinned = false): readonly string[] {
  const { hvparams, disks } = guest;
  const type = str(hvparams, 'scsi_controller_type', 'lsi');
  const driver = type === 'lsi' ? 'lsi53c895a' : type;
  const on_scsi =
    ((disks.length > 0 || likeGaneti(hvparams)) && str(hvparams, 'disk_type').startsWith('scsi')) ||
    str(hvparams, 'cdrom_disk_type').startsWith('scsi');
  if (!on_scsi) return [];
  const id = scsiController(hvparams);
  // QEMU creates the devices that are given as JSON after all others, and so after those in kvm_extra.
  return likeGaneti(hvparams)
    ? controller(guest, driver, id, is_pinned)
    : ['-device', JSON.stringify({ driver, id })];
}

export const sata = (guest: GuestSpec, is_pinned = false): readonly string[] =>
  sataControllerIds(sataPorts(guest)).flatMap((id) => controller(guest, 'ich9-ahci', id, is_pinned));
