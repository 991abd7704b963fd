import type { GuestSpec } from '../../types.ts';

/**
 * Returns whether a host that takes the guest over can block the pending writes of the old QEMU process. This
 * is the case for mirrored and replicated disks.
 */
export function hasFencedIo({ disks }: Pick<GuestSpec, 'disks'>): boolean {
  return disks.some(({ mirror, replicated }) => mirror !== undefined || replicated === true);
}

/**
 * Returns whether a frozen QEMU may still have writes in flight that could land on the disks after another
 * host has taken the guest over. With `disk_aio=threads` it cannot, because a thread freezes only after its
 * write has ended.
 */
export function needsDrain({ hvparams, disks }: Pick<GuestSpec, 'hvparams' | 'disks'>): boolean {
  const is_asynchronous = (hvparams['disk_aio'] || 'threads') !== 'threads';
  return is_asynchronous && disks.length > 0 && !hasFencedIo({ disks });
}
