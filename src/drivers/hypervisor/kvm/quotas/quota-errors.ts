/** Makes QEMU treat an exceeded quota as a full disk (docs/internals/quotas.md). */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { mayExceedQuota } from '../../../storage/mount-info.ts';
import { filesFor, isHanging } from '../../../storage/storage-files.ts';
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { aioOf, isBlockDevice } from '../hardware/guest-devices.ts';

const from_source = import.meta.url.endsWith('.ts');
const library = fileURLToPath(
  new URL(from_source ? '../../../../../dist/quota-errors.so' : './quota-errors.so', import.meta.url),
);

/**
 * Returns the path of the library that QEMU preloads (quota-errors.c). It is undefined after a build without
 * a compiler, and for a path that the dynamic linker would take for a list.
 */
export const quotaLibrary = (): string | undefined =>
  existsSync(library) && !/[ :]/.test(library) ? library : undefined;

/**
 * Returns the disk with `needs_threads` if it would use Linux AIO or io_uring where a quota may apply. With
 * those, QEMU reads the result of a write from memory that it shares with the kernel, past the library.
 */
export async function withThreadsForQuota(
  hvparams: GuestSpec['hvparams'],
  { needs_threads: _earlier, ...disk }: GuestDisk,
): Promise<GuestDisk> {
  if (aioOf(hvparams, disk) === 'threads' || isBlockDevice(disk.path) || isDiskUri(disk.path)) return disk;
  // A missing image is reported by the checks of the start.
  const path = await filesFor(disk.path)
    .realpath(disk.path)
    .catch((error: unknown) => (isHanging(error) ? Promise.reject(error) : disk.path));
  if (!mayExceedQuota(await readFile('/proc/self/mountinfo', 'utf8'), path)) return disk;
  return { ...disk, ...(disk.access && { access: 'direct' }), needs_threads: true };
}
