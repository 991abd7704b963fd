/**
 * The SCSI IDs of a guest's disks and CD-ROMs. When a guest boots, QEMU numbers them in order, disks first. A
 * hotplug or a removed disk breaks that order. The IDs are then written into the guest's record, which raises
 * its hardware revision to 3. Until then the guest can migrate to hosts that do not know that revision. This
 * module does no I/O.
 */

import { diskBus } from '../../../../config/hypervisors/kvm-buses.ts';
import { diskController, mostScsiDisks } from '../../../../config/hypervisors/kvm-scsi.ts';
import { assignSlots, behindFirst, slotForNew, wishesOf } from '../../assign-slots.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { cdromDrives } from './cdrom-drives.ts';

type Params = GuestSpec['hvparams'];

/** The hardware revision in which the `slot` of a SCSI disk is its ID. */
export const fixed_ids_revision = 3;
/** The smallest of the controllers without a limit of their own, `pvscsi`, has this many. */
const id_count = 64;

export const disksOnScsi = (params: Params): boolean => String(params['disk_type']).startsWith('scsi');

/**
 * Returns the guest with its current SCSI IDs recorded explicitly. Call it only if {@link scsiProblem}
 * returns null.
 */
export function withScsiIds(guest: GuestSpec): GuestSpec {
  if (!disksOnScsi(guest.hvparams) || guest.first_cdrom_id !== undefined) return guest;
  const count = guest.disks.filter(({ role }) => role === undefined).length;
  return withIds(guest, [...Array(count).keys()], count);
}

function withIds(guest: GuestSpec, ids: readonly number[], first_cdrom_id: number): GuestSpec {
  const attached = guest.disks.filter(({ role }) => role === undefined);
  return {
    ...guest,
    hvparams: { ...guest.hvparams, hardware_revision: fixed_ids_revision },
    disks: guest.disks.map((disk) =>
      attached.includes(disk) ? { ...disk, slot: ids[attached.indexOf(disk)]! } : disk,
    ),
    first_cdrom_id,
  };
}

const cdromCount = (guest: GuestSpec): number =>
  String(guest.hvparams['cdrom_disk_type']).startsWith('scsi') ? cdromDrives(guest).length : 0;

const usableIds = (params: Params): number[] => [
  ...Array(Math.min(id_count, mostScsiDisks(diskController(params) ?? ''))).keys(),
];

/** Devices from `kvm_extra` take their IDs first, and nothing tells which. */
export const hasKnownIds = (params: Params): boolean =>
  !/scsi-(hd|cd|disk|block|generic)|if=scsi|-readconfig/.test(String(params['kvm_extra']));

/**
 * Gives the disks of a guest that is about to boot their recorded IDs, unless QEMU's order gives the same.
 */
export function withRecordedIds(guest: GuestSpec): GuestSpec {
  const { hvparams } = guest;
  const attached = guest.disks.filter(({ role }) => role === undefined);
  const usable = usableIds(hvparams);
  if (diskBus(hvparams) !== 'scsi' || !hasKnownIds(hvparams) || attached.length > usable.length) return guest;
  const ids = assignSlots(wishesOf(attached, 'scsi'), usable);
  const count = cdromCount(guest);
  // QEMU accepts one ID more than the guest looks at, which is the last resort.
  const fitting = [...Array(usable.length + 2 - count).keys()].filter((first) =>
    ids.every((id) => id < first || id >= first + count),
  );
  const visible = fitting.filter((first) => first + count <= usable.length);
  const first_cdrom_id = behindFirst(visible, ids)[0] ?? fitting[0];
  if (first_cdrom_id === undefined || ids.every((id, at) => id === at)) return guest;
  return withIds(guest, ids, first_cdrom_id);
}

/**
 * Returns the SCSI ID for a disk that is plugged into the running guest, which must have passed through
 * {@link withScsiIds}.
 */
export function freeScsiId(guest: GuestSpec, disk: Pick<GuestDisk, 'place'> = {}): number {
  const { first_cdrom_id: first = 0 } = guest;
  const usable = usableIds(guest.hvparams).filter((id) => id < first || id >= first + cdromCount(guest));
  return slotForNew(guest.disks, wishesOf([disk], 'scsi')[0], usable);
}

/** Why SCSI disks cannot be added or removed while the guest runs; null if they can. */
export function scsiProblem(params: Params, older_hosts: boolean): string | null {
  const controller = params['scsi_controller_type'] || 'lsi';
  // With another controller, the guest would keep writing to the ID of a removed disk, which another disk may
  // have by then.
  if (controller !== 'virtio-scsi-pci')
    return `scsi_controller_type is ${controller}, but hotplug needs virtio-scsi-pci, which tells the guest about the change`;
  if (!params['hardware_revision']) return 'an older release started it, so it needs a restart first';
  if (!hasKnownIds(params))
    return 'kvm_extra may add SCSI devices, so the SCSI IDs of its disks are not known';
  return older_hosts ? 'hotplug of SCSI disks needs feature level 3 (skein cluster upgrade)' : null;
}
