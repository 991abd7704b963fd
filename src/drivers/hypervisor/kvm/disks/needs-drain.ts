import type { GuestSpec } from '../../types.ts';

/**
 * Whether a frozen QEMU may still have writes in flight that could reach the disks of its successor. With `disk_aio=threads`
 * it cannot, because a thread freezes only after its write has ended. The successor of a mirrored guest blocks such writes.
 */
export function needsDrain({ hvparams, disks }: Pick<GuestSpec, 'hvparams' | 'disks'>): boolean {
  const is_asynchronous = (hvparams['disk_aio'] || 'threads') !== 'threads';
  return is_asynchronous && disks.length > 0 && disks.every(({ mirror }) => mirror === undefined);
}
