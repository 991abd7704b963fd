import type { GuestSpec } from '../../types.ts';

/** Whether the guest's successor blocks its pending writes, as it does for replicated disks. */
export function hasFencedIo({ disks }: Pick<GuestSpec, 'disks'>): boolean {
  return disks.some(({ mirror, replicated }) => mirror !== undefined || replicated === true);
}

/**
 * Whether a frozen QEMU may still have writes in flight that could reach the disks of its successor. With
 * `disk_aio=threads` it cannot, because a thread freezes only after its write has ended.
 */
export function needsDrain({ hvparams, disks }: Pick<GuestSpec, 'hvparams' | 'disks'>): boolean {
  const is_asynchronous = (hvparams['disk_aio'] || 'threads') !== 'threads';
  return is_asynchronous && disks.length > 0 && !hasFencedIo({ disks });
}
