/**
 * Empties the first CD-ROM drive of a running guest, and the second if it holds an ISO from the cluster's
 * image catalog. The empty drives remain, also after a migration.
 */

import { DriverError } from '../../../types.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

const drives = [
  { node: 'cdrom0', path: 'cdrom_image_path', iso: 'iso', ejected: 'ejected' },
  { node: 'cdrom1', path: 'cdrom2_image_path', iso: 'iso2', ejected: 'ejected2' },
] as const;

export async function ejectCdrom(client: QmpClient, files: GuestFiles): Promise<void> {
  const { hvparams, media } = (await needGuestRecord(files)).guest;
  if (hvparams['cdrom_image_path']) await emptyDrive(client, files, drives[0]);
  if (media?.iso2 !== undefined) await emptyDrive(client, files, drives[1]);
}

async function emptyDrive(
  client: QmpClient,
  files: GuestFiles,
  drive: (typeof drives)[number],
): Promise<void> {
  const record = await needGuestRecord(files);
  const { hvparams, media: { [drive.iso]: _iso, ...media } = {} } = record.guest;
  if (hvparams['cdrom_disk_type'] === 'paravirtual')
    throw new DriverError(
      'unsupported',
      'a paravirtual CD-ROM cannot be ejected while the guest runs',
      'stop the guest first',
    );
  // An installer usually keeps the tray locked.
  await client.execute('eject', { id: `dev-${drive.node}`, force: true }, command_timeout_ms);
  const guest = {
    ...record.guest,
    hvparams: { ...hvparams, [drive.path]: '' },
    media: { ...media, [drive.ejected]: true as const },
  };
  await writeGuestRecord(files, { ...record, guest });
  await client.execute('blockdev-del', { 'node-name': drive.node }, command_timeout_ms);
}
