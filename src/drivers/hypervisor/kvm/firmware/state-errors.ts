/**
 * Finds failed writes to the disks that hold a guest's UEFI variables and its TPM. QEMU neither pauses the
 * guest for those nor counts them.
 */
import { existsSync } from 'node:fs';
import { logTail } from '../../../process/log-tail.ts';
import type { GuestDisk } from '../../types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { tpmFiles } from './tpm-files.ts';

/** Only mirrored disks count, because their guest has another replica to which it can migrate. */
export async function hasStateDiskFailed(files: GuestFiles, disks: readonly GuestDisk[]): Promise<boolean> {
  if (!disks.some(({ role, mirror }) => role !== undefined && mirror !== undefined)) return false;
  if (existsSync(tpmFiles(files.directory).failed)) return true;
  return (await logTail(files.qemu_log)).includes('Could not update PFLASH');
}
