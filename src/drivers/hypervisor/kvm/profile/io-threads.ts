/**
 * Decides how many I/O threads a QEMU process gets. The guest cannot see them, so each host decides for
 * itself, and a guest gains or loses them in a migration. This module does no I/O.
 */
import { hasProfile } from '../../../../config/hypervisors/kvm-profile.ts';
import type { GuestSpec } from '../../types.ts';
import { isMirrorDisk, str } from '../hardware/guest-devices.ts';

/** QEMU 7.2 aborts when the disk of an I/O thread is backed up. Versions 8 and 9 are not tested. */
const first_safe_major = 10;
const most_chosen = 4;

const hasVirtioDisks = ({ hvparams }: GuestSpec): boolean =>
  str(hvparams, 'disk_type', 'paravirtual') === 'paravirtual';

function wantedThreads({ hvparams, disks, vcpus }: GuestSpec): number {
  if (typeof hvparams['disk_iothreads'] === 'number') return hvparams['disk_iothreads'];
  if (!hasProfile(hvparams) || str(hvparams, 'kvm_extra').includes('iothread')) return 0;
  // The probe that decides on a mirror's write path (disks/mirror-probe.ts) runs in QEMU's main thread.
  if (disks.some(isMirrorDisk)) return 0;
  return Math.min(disks.filter(({ role }) => !role).length, vcpus, most_chosen);
}

export function withIoThreads({ io_threads: _earlier, ...guest }: GuestSpec, qemu_major: number): GuestSpec {
  const io_threads = qemu_major >= first_safe_major && hasVirtioDisks(guest) ? wantedThreads(guest) : 0;
  return io_threads > 0 ? { ...guest, io_threads } : guest;
}

/** Returns why a started guest lacks the I/O threads that `disk_iothreads` asks for, or null. */
export function ignoredThreads(guest: GuestSpec): string | null {
  if (guest.io_threads || !guest.hvparams['disk_iothreads']) return null;
  return hasVirtioDisks(guest)
    ? `disk_iothreads is ignored, because a backup could crash QEMU before version ${first_safe_major}`
    : 'disk_iothreads is ignored, because it needs disk_type=paravirtual';
}
