/** Makes QEMU treat an exceeded quota as a full disk (docs/internals/hung-storage.md, "Quotas"). */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { mayExceedQuota, refusesWritesLate } from '../../../storage/mount-info.ts';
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
 * Returns the disk with what it needs to be paused safely on full storage. It gets `needs_threads` if it
 * would use Linux AIO or io_uring where a quota may apply. With those, QEMU reads the result of a write from
 * memory that it shares with the kernel, past the library.
 */
export function withSafePauses(
  hvparams: GuestSpec['hvparams'],
  { needs_threads: _earlier, ...given }: GuestDisk,
  mountinfo: string,
  real_path: string,
): GuestDisk {
  const bypasses_cache = !given.role && !given.shared && refusesWritesLate(mountinfo, real_path);
  const disk: GuestDisk = bypasses_cache ? { ...given, access: 'direct' } : given;
  if (aioOf(hvparams, disk) === 'threads' || !mayExceedQuota(mountinfo, real_path)) return disk;
  return { ...disk, ...(disk.access && { access: 'direct' }), needs_threads: true };
}

/** Applies {@link withSafePauses} to an image file on this host. */
export async function withAccessForQuota(
  hvparams: GuestSpec['hvparams'],
  disk: GuestDisk,
): Promise<GuestDisk> {
  const { needs_threads: _earlier, ...plain } = disk;
  // Shared storage is not touched needlessly, because it may hang.
  const is_settled = disk.shared && aioOf(hvparams, plain) === 'threads';
  if (is_settled || isBlockDevice(disk.path) || isDiskUri(disk.path)) return plain;
  // A missing image is reported by the checks of the start.
  const path = await filesFor(disk.path)
    .realpath(disk.path)
    .catch((error: unknown) => (isHanging(error) ? Promise.reject(error) : disk.path));
  return withSafePauses(hvparams, disk, await readFile('/proc/self/mountinfo', 'utf8'), path);
}
