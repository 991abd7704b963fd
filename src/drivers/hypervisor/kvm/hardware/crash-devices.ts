/**
 * The devices through which QEMU learns that a guest has crashed. QEMU then stops the CPUs but does not exit.
 * An agent that was down at the time can therefore still see the crash, and a mirror's replicas can be
 * confirmed as identical. This module does no I/O.
 */
import type { GuestSpec } from '../../types.ts';
import { flag, str } from './guest-devices.ts';

type Params = GuestSpec['hvparams'];

/**
 * Replaces the parameter `pvpanic` with the equivalent options in `kvm_extra`, so that the guest can migrate
 * to a host with any version of Skein. The device takes no PCI slot. `events=3` selects two events: a panic,
 * and the start of a crash dump, which QEMU lets run. Later versions of QEMU would offer more events by
 * default.
 */
export function withPanicDevice({ pvpanic, ...params }: Params): Params {
  const extra = str(params, 'kvm_extra');
  const has_own = /\bpvpanic\b/.test(extra);
  if (!has_own && pvpanic !== true) return params;
  // By default, QEMU exits after a panic as it does after a power-off. An administrator's own `-action` comes
  // later on the command line, and so takes precedence.
  const added = has_own ? '-action panic=pause' : '-action panic=pause -device pvpanic,events=3';
  return { ...params, kvm_extra: `${added} ${extra}`.trim() };
}

export const hasWatchdog = (params: Params): boolean => flag(params, 'watchdog', false);

/**
 * Returns QEMU's arguments for the guest's watchdog device. They must follow disks and NICs: QEMU creates
 * JSON devices last and in order, so no other device changes its slot. The trace logs QEMU's changes of run
 * state, which watchdog-log.ts reads.
 */
export function watchdogArguments(params: Params): readonly string[] {
  if (!hasWatchdog(params)) return [];
  const device = JSON.stringify({ driver: 'i6300esb', id: 'skein-watchdog' });
  return ['-action', 'watchdog=pause', '-trace', 'enable=runstate_set', '-device', device];
}
