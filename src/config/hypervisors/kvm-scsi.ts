/** The limits of the SCSI controllers of `kvm`. */
import type { Params } from '../value-types.ts';

/** QEMU accepts one more disk on each of these controllers, but the guest would not find it. */
const most_disks: Readonly<Record<string, number>> = { lsi: 7, mptsas1068: 8 };

/** Returns the `scsi_controller_type` of the disks, or null if they are on another bus. */
export const diskController = (params: Params): string | null =>
  String(params['disk_type']).startsWith('scsi') ? String(params['scsi_controller_type'] || 'lsi') : null;

export const mostScsiDisks = (controller: string): number => most_disks[controller] ?? Infinity;
