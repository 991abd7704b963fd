/** Removes the medium from the first CD-ROM drive of a running guest. The drive stays, also in a copy that it migrates to. */

import { DriverError } from '../../../types.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';

export async function ejectCdrom(client: QmpClient, files: GuestFiles): Promise<void> {
  const record = await needGuestRecord(files);
  const { hvparams, media: { iso: _iso, ...media } = {} } = record.guest;
  if (!hvparams['cdrom_image_path']) return;
  if (hvparams['cdrom_disk_type'] === 'paravirtual')
    throw new DriverError(
      'unsupported',
      'a paravirtual CD-ROM cannot be ejected while the guest runs',
      'stop the guest first',
    );
  // An installer usually keeps the tray locked.
  await client.execute('eject', { id: 'dev-cdrom0', force: true }, command_timeout_ms);
  const guest = {
    ...record.guest,
    hvparams: { ...hvparams, cdrom_image_path: '' },
    media: { ...media, ejected: true as const },
  };
  await writeGuestRecord(files, { ...record, guest });
  await client.execute('blockdev-del', { 'node-name': 'cdrom0' }, command_timeout_ms);
}
