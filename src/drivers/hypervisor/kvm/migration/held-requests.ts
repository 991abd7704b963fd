/**
 * QEMU cannot migrate some SCSI controllers while they hold a request, as they do while a disk is full. It
 * crashes on the source with pvscsi, and on the target with lsi and megasas.
 */

import { diskController } from '../../../../config/hypervisors/kvm-scsi.ts';
import { DriverError } from '../../../types.ts';
import { type GuestFiles, readGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, queryStatus } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

export async function losesHeldRequests(files: GuestFiles): Promise<boolean> {
  const hvparams = (await readGuestRecord(files))?.guest.hvparams ?? {};
  return ['pvscsi', 'lsi', 'megasas'].includes(diskController(hvparams) ?? '');
}

async function failedRequests(client: QmpClient): Promise<number> {
  const drives = (await client.execute('query-blockstats', undefined, command_timeout_ms)) as {
    stats: Readonly<Record<string, number>>;
  }[];
  return drives
    .flatMap(({ stats }) => Object.entries(stats))
    .reduce((sum, [name, count]) => (name.startsWith('failed_') ? sum + count : sum), 0);
}

/**
 * A drive keeps its error status after its request was retried. The status therefore does not count if the
 * guest runs, or if no request has failed since the previous check.
 * @param failed_before The result of the previous check in this migration.
 * @returns The number of failed requests, none of which is still held.
 * @throws DriverError if migrating the guest now could crash its QEMU
 */
export async function refuseHeldRequests(
  client: QmpClient,
  files: GuestFiles,
  failed_before?: number,
): Promise<number> {
  if (!(await losesHeldRequests(files))) return 0;
  const failed = await failedRequests(client);
  const drives = (await client.execute('query-block', undefined, command_timeout_ms)) as {
    'io-status'?: string;
  }[];
  if (drives.every((drive) => (drive['io-status'] ?? 'ok') === 'ok')) return failed;
  if (failed > 0 && failed === failed_before) return failed;
  if ((await queryStatus(client, command_timeout_ms)) === 'running') return failed;
  throw new DriverError(
    'unsupported',
    'a guest with pvscsi, lsi or megasas cannot migrate while it waits for a full disk',
    'free some space, or use a failover',
  );
}
