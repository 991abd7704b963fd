/**
 * Returns whether the guest's disks are on a pvscsi controller. QEMU aborts if a migration has to save such a
 * controller while it still holds a request, as it does while a disk is full.
 */

import { DriverError } from '../../../types.ts';
import { type GuestFiles, readGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { disksOnScsi } from '../hardware/scsi-ids.ts';
import type { QmpClient } from '../qmp.ts';

export async function usesPvscsi(files: GuestFiles): Promise<boolean> {
  const hvparams = (await readGuestRecord(files))?.guest.hvparams ?? {};
  return disksOnScsi(hvparams) && hvparams['scsi_controller_type'] === 'pvscsi';
}

/** @throws DriverError if saving the guest's device state now would crash its QEMU */
export async function refuseHeldRequests(client: QmpClient, files: GuestFiles): Promise<void> {
  if (!(await usesPvscsi(files))) return;
  const drives = (await client.execute('query-block', undefined, command_timeout_ms)) as {
    'io-status'?: string;
  }[];
  if (drives.some((drive) => (drive['io-status'] ?? 'ok') !== 'ok'))
    throw new DriverError(
      'unsupported',
      'a guest with pvscsi cannot migrate while it waits for a full disk',
      'free some space, or use a failover',
    );
}
