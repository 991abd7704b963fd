/**
 * The SCSI IDs of a guest's disks and CD-ROMs. When a guest boots, QEMU numbers them in order, disks first. A
 * hotplug breaks that order, so the first hotplug writes the IDs into the guest's record, which raises its
 * hardware revision (the version of its virtual hardware) to 3. Until then the guest can migrate to hosts
 * that do not know that revision. This module does no I/O.
 */

import type { GuestSpec } from '../../types.ts';
import { cdromDrives } from './cdrom-drives.ts';

type Params = GuestSpec['hvparams'];

/** The hardware revision in which the `slot` of a SCSI disk is its ID. */
export const fixed_ids_revision = 3;
const id_count = 256;

export const disksOnScsi = (params: Params): boolean => String(params['disk_type']).startsWith('scsi');

/**
 * Returns the guest with its current SCSI IDs recorded explicitly. Call it only if {@link scsiProblem}
 * returns null.
 */
export function withScsiIds(guest: GuestSpec): GuestSpec {
  if (!disksOnScsi(guest.hvparams) || guest.first_cdrom_id !== undefined) return guest;
  const attached = guest.disks.filter(({ role }) => role === undefined);
  return {
    ...guest,
    hvparams: { ...guest.hvparams, hardware_revision: fixed_ids_revision },
    disks: guest.disks.map((disk) =>
      attached.includes(disk) ? { ...disk, slot: attached.indexOf(disk) } : disk,
    ),
    first_cdrom_id: attached.length,
  };
}

/** Returns the lowest free SCSI ID. The guest must have passed through {@link withScsiIds}. */
export function freeScsiId(guest: GuestSpec): number {
  const { hvparams, disks, first_cdrom_id = 0 } = guest;
  const on_scsi = String(hvparams['cdrom_disk_type']).startsWith('scsi');
  const cdroms = (on_scsi ? cdromDrives(guest) : []).map((_, at) => first_cdrom_id + at);
  const taken = new Set([...cdroms, ...disks.map(({ slot }) => slot)]);
  return [...Array(id_count).keys()].find((id) => !taken.has(id))!;
}

/** Why SCSI disks cannot be added or removed while the guest runs; null if they can. */
export function scsiProblem(params: Params, older_hosts: boolean): string | null {
  const controller = params['scsi_controller_type'] || 'lsi';
  // With another controller, the guest would keep writing to the ID of a removed disk, which another disk may
  // have by then.
  if (controller !== 'virtio-scsi-pci')
    return `scsi_controller_type is ${controller}, but hotplug needs virtio-scsi-pci, which tells the guest about the change`;
  if (!params['hardware_revision']) return 'an older release started it, so it needs a restart first';
  if (/scsi-(hd|cd|disk|block|generic)|if=scsi|-readconfig/.test(String(params['kvm_extra'])))
    return 'kvm_extra may add SCSI devices, so the SCSI IDs of its disks are not known';
  return older_hosts ? 'hotplug of SCSI disks needs feature level 3 (skein cluster upgrade)' : null;
}
