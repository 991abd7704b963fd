/**
 * QEMU cannot migrate some SCSI controllers while they hold a request, as they do while a disk is full. It
 * crashes on the source with pvscsi, and on the target with lsi and megasas.
 */

import { diskController } from '../../../../config/hypervisors/kvm-scsi.ts';
import { DriverError } from '../../../types.ts';
import { type GuestFiles, readGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

export async function losesHeldRequests(files: GuestFiles): Promise<boolean> {
  const hvparams = (await readGuestRecord(files))?.guest.hvparams ?? {};
  return ['pvscsi', 'lsi', 'megasas'].includes(diskController(hvparams) ?? '');
}

/** @throws DriverError if migrating the guest now would crash its QEMU */
export async function refuseHeldRequests(client: QmpClient, files: GuestFiles): Promise<void> {
  if (!(await losesHeldRequests(files))) return;
  const drives = (await client.execute('query-block', undefined, command_timeout_ms)) as {
    'io-status'?: string;
  }[];
  if (drives.some((drive) => (drive['io-status'] ?? 'ok') !== 'ok'))
    throw new DriverError(
      'unsupported',
      'a guest with pvscsi, lsi or megasas cannot migrate while it waits for a full disk',
      'free some space, or use a failover',
    );
}
