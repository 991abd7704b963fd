/** The value of QEMU's `-cpu`. Pure. */

import type { GuestSpec } from '../../types.ts';
import { flag, str } from './guest-devices.ts';

/**
 * These work on Intel and AMD, and none prevents a migration or ties the guest to its host's TSC frequency.
 * Running guests depend on this list, so another list needs another parameter value.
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

/** Empty means QEMU's default. Only KVM implements the enlightenments. */
export function cpuOption(params: GuestSpec['hvparams'], accel: 'kvm' | 'tcg'): string {
  const type = str(params, 'cpu_type', accel === 'kvm' ? 'host' : '');
  if (accel !== 'kvm' || !flag(params, 'hyperv', false)) return type;
  // The flags of cpu_type come last, so that they win.
  const [model, ...flags] = type.split(',');
  return [model, ...enlightenments, ...flags].join(',');
}
