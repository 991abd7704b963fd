/**
 * Lists the CD-ROM drives of a guest. A drive whose medium was ejected stays until the guest stops. This
 * module does no I/O.
 */

import { cdrom_images, isUrl } from '../../../../config/hypervisors/kvm-values.ts';
import type { GuestSpec } from '../../types.ts';

export function hasRemoteCdrom(hvparams: GuestSpec['hvparams']): boolean {
  return cdrom_images.some((name) => isUrl(hvparams[name]));
}

/** `path` is empty for an empty drive. */
export function cdromDrives({ hvparams, media }: GuestSpec): readonly { index: number; path: string }[] {
  const ejected = [media?.ejected, media?.ejected2];
  return cdrom_images
    .map((name, index) => ({ index, path: String(hvparams[name] ?? '') }))
    .filter(({ index, path }) => path !== '' || ejected[index]);
}
