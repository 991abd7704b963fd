/**
 * Implements `--guest`, which presets the hypervisor parameters that an operating system needs. The instance
 * stores only the resulting parameters, and not the preset. This module does no I/O.
 */

import { windows_hvparams } from '../../src/config/hypervisors/windows-guest.ts';
import type { Params } from '../../src/config/model.ts';
import { usageError } from '../runtime/exit-status.ts';

/**
 * Merges the preset with the values of `-H`, which take precedence. Preset values that conflict with them are
 * dropped.
 */
export function withOverrides(suggested: Params, given: Params = {}): Params {
  const kept = { ...suggested };
  const is_q35 = String(given['machine_version'] || 'q35').includes('q35');
  const wants_bios = /^(false|no|off|0)$/i.test(String(given['uefi']));
  if (wants_bios || given['kernel_path'] || !is_q35) delete kept['secure_boot'];
  if (given['spice_bind']) delete kept['vnc_bind_address'];
  return { ...kept, ...given };
}

/** Returns the opcode's parameters for `--guest windows`, merged with those of `-H`. */
export function windowsGuest(hypervisor: unknown, given?: Params): { hypervisor: string; hvparams: Params } {
  if (hypervisor !== undefined && hypervisor !== 'kvm')
    throw usageError(`--guest windows needs the hypervisor kvm, not ${hypervisor}`, 'leave out --guest');
  return { hypervisor: 'kvm', hvparams: withOverrides(windows_hvparams, given) };
}
