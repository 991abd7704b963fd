/**
 * Assigns the ports of IDE and SATA disks and CD-ROMs. Left to itself, QEMU puts all IDE drives on one bus,
 * which soon is full. SATA drives get their own AHCI controllers, because the machine type pc has none and
 * q35 has only one. This module does no I/O.
 */

import { chipsetOf, diskBus } from '../../../../config/hypervisors/kvm-buses.ts';
import { claimedIdePositions, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { DriverError } from '../../../types.ts';
import { assignSlots, behindFirst, keptSlots, wishesOf } from '../../assign-slots.ts';
import type { GuestSpec } from '../../types.ts';
import { cdromDrives } from './cdrom-drives.ts';

const ports_per_controller = 6;

/** Enough for 16 disks and two CD-ROMs. */
export const most_sata_controllers = 3;

export interface Port {
  /** Counts through all ports of its kind. */
  readonly slot: number;
  /** The device's options. */
  readonly position: { readonly bus: string; readonly unit: number };
}

/** The ports of the data disks and of the CD-ROMs, in order. A list is empty if they are on another bus. */
export interface Ports {
  readonly disks: readonly Port[];
  readonly cdroms: readonly Port[];
}

function drivesOn(guest: GuestSpec, type: string): { disks: GuestSpec['disks']; cdrom_count: number } {
  const { hvparams } = guest;
  return {
    disks: hvparams['disk_type'] === type ? guest.disks.filter(({ role }) => !role) : [],
    cdrom_count: (hvparams['cdrom_disk_type'] || 'ide') === type ? cdromDrives(guest).length : 0,
  };
}

export function sataPorts(guest: GuestSpec): Ports {
  const { disks, cdrom_count } = drivesOn(guest, 'sata');
  const all = [...Array(most_sata_controllers * ports_per_controller).keys()];
  const of_disks = assignSlots(wishesOf(disks, 'sata'), all);
  const portAt = (slot: number): Port => ({
    slot,
    position: {
      bus: `skein-sata${Math.floor(slot / ports_per_controller)}.${slot % ports_per_controller}`,
      unit: 0,
    },
  });
  const left = behindFirst(
    all.filter((slot) => !of_disks.includes(slot)),
    of_disks,
  );
  return { disks: of_disks.map(portAt), cdroms: left.slice(0, cdrom_count).map(portAt) };
}

/** QEMU's IDs of the controllers that have these ports. */
export function sataControllerIds({ disks, cdroms }: Ports): readonly string[] {
  const highest = Math.max(-1, ...[...disks, ...cdroms].map(({ slot }) => slot));
  const length = Math.ceil((highest + 1) / ports_per_controller);
  return Array.from({ length }, (_controller, at) => `skein-sata${at}`);
}

/**
 * The CD-ROMs come first, as in Ganeti, but they do not displace a disk from its recorded position.
 * @throws DriverError if `kvm_extra` leaves too few positions
 */
export function idePorts(guest: GuestSpec): Ports {
  const { hvparams } = guest;
  const { disks, cdrom_count } = drivesOn(guest, 'ide');
  const [buses, units] = chipsetOf(hvparams) === 'q35' ? [6, 1] : [2, 2];
  const claimed = claimedIdePositions(extraOptions(String(hvparams['kvm_extra'] ?? '')), units);
  const free = [...Array(buses * units).keys()].filter((position) => !claimed.has(position));
  const count = disks.length + cdrom_count;
  if (count > free.length)
    throw new DriverError(
      'invalid',
      `${count} IDE disks and CD-ROMs: machine type ${hvparams['machine_version'] || 'pc'} has only ${free.length} free IDE positions`,
      'set disk_type or cdrom_disk_type to paravirtual or a SCSI type',
    );
  const wishes = wishesOf(disks, diskBus(hvparams));
  const kept = keptSlots(wishes, free);
  const of_cdroms = free.filter((slot) => !kept.includes(slot)).slice(0, cdrom_count);
  const of_disks = assignSlots(
    wishes,
    free.filter((slot) => !of_cdroms.includes(slot)),
  );
  const portAt = (slot: number): Port => ({
    slot,
    position: { bus: `ide.${Math.floor(slot / units)}`, unit: slot % units },
  });
  return { disks: of_disks.map(portAt), cdroms: of_cdroms.map(portAt) };
}
