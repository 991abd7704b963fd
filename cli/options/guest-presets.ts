/**
 * `--guest`: the hypervisor parameters that an operating system needs. Only the parameters are stored. Pure.
 */

import { windows_hvparams } from '../../src/config/hypervisors/windows-guest.ts';
import type { Params } from '../../src/config/model.ts';
import { usageError } from '../runtime/exit-status.ts';

/** The values of `-H` win, also over the suggested values that they cannot be combined with. */
export function withOverrides(suggested: Params, given: Params = {}): Params {
  const kept = { ...suggested };
  const is_q35 = String(given['machine_version'] || 'q35').includes('q35');
  const wants_bios = /^(false|no|off|0)$/i.test(String(given['uefi']));
  if (wants_bios || given['kernel_path'] || !is_q35) delete kept['secure_boot'];
  if (given['spice_bind']) delete kept['vnc_bind_address'];
  return { ...kept, ...given };
}

/** The opcode's parameters for `--guest windows`, given those of `-H`. */
export function windowsGuest(hypervisor: unknown, given?: Params): { hypervisor: string; hvparams: Params } {
  if (hypervisor !== undefined && hypervisor !== 'kvm')
    throw usageError(`--guest windows needs the hypervisor kvm, not ${hypervisor}`, 'leave out --guest');
  return { hypervisor: 'kvm', hvparams: withOverrides(windows_hvparams, given) };
}
