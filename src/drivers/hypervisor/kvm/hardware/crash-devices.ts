/**
 * The devices through which QEMU learns that a guest has crashed. It then stops the CPUs and stays, so the
 * crash is still there for an agent that was away, and a mirror's replicas can be confirmed as identical.
 * Pure.
 */
import type { GuestSpec } from '../../types.ts';
import { flag, str } from './guest-devices.ts';

type Params = GuestSpec['hvparams'];

/**
 * Spells `pvpanic` out in `kvm_extra`, so that the guest can migrate to a host of any version. The device
 * takes no PCI slot. Its events are a panic and the start of a crash dump, which QEMU lets run; later
 * versions would offer more by default.
 */
export function withPanicDevice({ pvpanic, ...params }: Params): Params {
  const extra = str(params, 'kvm_extra');
  const has_own = /\bpvpanic\b/.test(extra);
  if (!has_own && pvpanic !== true) return params;
  // By default QEMU exits as it does after a power-off. An `-action` of the administrator comes later, and so
  // wins.
  const added = has_own ? '-action panic=pause' : '-action panic=pause -device pvpanic,events=3';
  return { ...params, kvm_extra: `${added} ${extra}`.trim() };
}

export const hasWatchdog = (params: Params): boolean => flag(params, 'watchdog', false);

/**
 * These must be the last arguments: QEMU creates JSON devices last and in order, so no other device changes
 * its slot. The trace is for watchdog-log.ts.
 */
export function watchdogArguments(params: Params): readonly string[] {
  if (!hasWatchdog(params)) return [];
  const device = JSON.stringify({ driver: 'i6300esb', id: 'skein-watchdog' });
  return ['-action', 'watchdog=pause', '-trace', 'enable=runstate_set', '-device', device];
}
