/**
 * Assigns the buses and units of IDE disks and CD-ROMs. Left to itself, QEMU puts them all on one bus, which
 * soon is full. This module does no I/O.
 */

import { claimedIdePositions, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { str } from './guest-devices.ts';

export interface IdePosition {
  readonly bus: string;
  readonly unit: number;
}

/** The first `count` positions that `kvm_extra` leaves free. @throws DriverError if there are fewer */
export function idePositions(params: GuestSpec['hvparams'], count: number): readonly IdePosition[] {
  const machine = str(params, 'machine_version', 'pc');
  const [buses, units] = machine.includes('q35') ? [6, 1] : [2, 2];
  const claimed = claimedIdePositions(extraOptions(str(params, 'kvm_extra')), units);
  const free = [...Array(buses * units).keys()].filter((position) => !claimed.has(position));
  if (count > free.length)
    throw new DriverError(
      'invalid',
      `${count} IDE disks and CD-ROMs: machine type ${machine} has only ${free.length} free IDE positions`,
      'set disk_type or cdrom_disk_type to paravirtual or a SCSI type',
    );
  return free
    .slice(0, count)
    .map((position) => ({ bus: `ide.${Math.floor(position / units)}`, unit: position % units }));
}
