/** Checks that are made before a guest is started, to give a clearer error than QEMU would. */
import { isUrl } from '../../../config/hypervisors/kvm-values.ts';
import { filesFor, isHanging } from '../../storage/storage-files.ts';
import { isDiskUri } from '../../storage/uri/disk-uri.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';

export function checkSize(guest: GuestSpec): void {
  for (const [what, value, least] of [
    ['memory_mib', guest.memory_mib, 1],
    ['vcpus', guest.vcpus, 1],
    ['epoch', guest.epoch, 0],
  ] as const) {
    if (Number.isInteger(value) && value >= least) continue;
    throw new DriverError(
      'invalid',
      `${what} ${value} of ${guest.name}: expected a whole number of at least ${least}`,
    );
  }
}

/** Rejects, naming the first file that the guest needs and that is missing. */
export async function checkFiles(
  guest: Pick<GuestSpec, 'name' | 'hvparams' | 'disks' | 'helper'>,
): Promise<void> {
  const parameters = [
    'kernel_path',
    'initrd_path',
    'cdrom_image_path',
    'cdrom2_image_path',
    'floppy_image_path',
    'vnc_password_file',
    ...(guest.hvparams['spice_bind'] ? ['spice_password_file'] : []),
  ];
  const wanted = [
    ...parameters.map((name) => [`hypervisor parameter ${name}`, guest.hvparams[name]] as const),
    ['helper image', guest.helper?.image] as const,
    ...guest.disks.map(({ path }, index) => [`disk ${index}`, isDiskUri(path) ? '' : path] as const),
  ];
  for (const [what, path] of wanted) {
    if (typeof path !== 'string' || path === '' || isUrl(path)) continue;
    await filesFor(path)
      .access(path)
      .catch((error: NodeJS.ErrnoException) => {
        const problem = error.code === 'ENOENT' ? 'no such file' : error.message;
        throw new DriverError(
          isHanging(error) ? 'timeout' : 'not-found',
          `${what} of ${guest.name}: "${path}": ${problem}`,
        );
      });
  }
}
