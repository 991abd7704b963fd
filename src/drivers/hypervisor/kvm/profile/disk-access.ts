/**
 * How the hardware profile opens a volume. The guest cannot see this, so it is chosen whenever a volume is
 * opened: at a boot, a migration, a hotplug and a conversion.
 *
 * Only disks that no other host can take over get direct I/O with Linux AIO. The others keep QEMU's thread
 * pool, with which the keeper can hold a guest without its monitor (disks/needs-drain.ts). io_uring is never
 * chosen, because its writes can outlive a killed QEMU, and so land on a disk that was restored meanwhile.
 */
import { constants } from 'node:fs';
import { hasProfile } from '../../../../config/hypervisors/kvm-profile.ts';
import { filesFor, isHanging } from '../../../storage/storage-files.ts';
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { isBlockDevice, isMirrorDisk, str } from '../hardware/guest-devices.ts';
import { withAccessForQuota } from '../quotas/quota-errors.ts';

/**
 * The magic numbers of ext4 and XFS. Other file systems may emulate direct I/O, or compute checksums of pages
 * that the guest is still changing.
 */
const direct_file_systems = [0xef53, 0x58465342];
/** QEMU refuses to write directly to a file that ends within a sector. */
const largest_sector_bytes = 4096;

export async function takesDirectIo(path: string): Promise<boolean> {
  const files = filesFor(path);
  try {
    if (!direct_file_systems.includes((await files.statfs(path)).type)) return false;
    if ((await files.stat(path)).size % largest_sector_bytes !== 0) return false;
    return await files.withFile(path, constants.O_RDONLY | constants.O_DIRECT, async () => true);
  } catch (error) {
    if (isHanging(error)) throw error;
    return false;
  }
}

async function withProfileAccess(
  hvparams: GuestSpec['hvparams'],
  { access: _earlier, ...disk }: GuestDisk,
  has_native_aio: boolean,
): Promise<GuestDisk> {
  if (!hasProfile(hvparams) || disk.role || disk.shared || isMirrorDisk(disk) || isDiskUri(disk.path))
    return disk;
  const wants_cache = str(hvparams, 'disk_cache').startsWith('write');
  if (!isBlockDevice(disk.path) && (wants_cache || !(await takesDirectIo(disk.path)))) return disk;
  return { ...disk, access: has_native_aio && !hvparams['disk_aio'] ? 'native' : 'direct' };
}

/**
 * Returns the disk with the choice for this host, in place of any earlier one.
 * @param has_native_aio Whether QEMU is expected to get a context for Linux AIO.
 */
export async function withAccess(
  hvparams: GuestSpec['hvparams'],
  disk: GuestDisk,
  has_native_aio: boolean,
): Promise<GuestDisk> {
  return await withAccessForQuota(hvparams, await withProfileAccess(hvparams, disk, has_native_aio));
}

/** Chooses for a new volume of a running guest. Only a QEMU that uses Linux AIO is sure to have a context. */
export function withAccessIn({ hvparams, disks }: GuestSpec, disk: GuestDisk): Promise<GuestDisk> {
  const has_native_aio = disks.some(({ access }) => access === 'native');
  return withAccess(hvparams, disk, has_native_aio);
}

/** Whether QEMU did not start for want of Linux AIO, as when the host has reached `fs.aio-max-nr`. */
export const lacksNativeAio = (error: unknown): boolean =>
  error instanceof Error && /Unable to use (native|Linux) AIO|aio=native was specified/.test(error.message);

/**
 * Direct I/O from scattered pages needs one segment for each page, which can halve the speed of a disk's
 * move. This gives QEMU's own buffers huge pages also on hosts that grant those only on request.
 */
export const directIoVariables = ({ disks }: GuestSpec): Readonly<Record<string, string>> =>
  disks.some(({ access }) => access !== undefined) ? { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' } : {};
