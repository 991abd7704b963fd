/** Builds the value of QEMU's option `-cpu`. This module does no I/O. */

import type { GuestSpec } from '../../types.ts';
import { flag, str } from './guest-devices.ts';

/**
 * The Hyper-V enlightenments for `hyperv=true`. They work on Intel and AMD, and none prevents a migration or
 * ties the guest to its host's TSC frequency. Running guests depend on this exact list, so a different list
 * needs a new parameter value.
 */
const enlightenments = [
  'hv-relaxed',
  'hv-vapic',
  'hv-spinlocks=0x1fff',
  'hv-time',
  'hv-vpindex',
  'hv-runtime',
  'hv-synic',
  'hv-stimer',
  'hv-ipi',
];
/** Those that `hyperv_extended=true` adds. */
const extended = ['hv-tlbflush', 'hv-frequencies', 'hv-stimer-direct'];

/**
 * Returns the value of `-cpu`, or an empty string for QEMU's default. Only KVM implements the Hyper-V
 * enlightenments.
 */
export function cpuOption(params: GuestSpec['hvparams'], accel: 'kvm' | 'tcg'): string {
  const type = str(params, 'cpu_type', accel === 'kvm' ? 'host' : '');
  if (accel !== 'kvm' || !flag(params, 'hyperv', false)) return type;
  // The flags of cpu_type come last, so that they win.
  const [model, ...flags] = type.split(',');
  const more = flag(params, 'hyperv_extended', false) ? extended : [];
  return [model, ...enlightenments, ...more, ...flags].join(',');
}
