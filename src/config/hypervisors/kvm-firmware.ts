/** The parameters for UEFI, Secure Boot and the TPM, and what they cannot be combined with. */
import { hasDisks, templateOf } from '../disk-templates.ts';
import { type DiskRole, disk_roles } from '../disks/state-disks.ts';
import type { Params } from '../value-types.ts';
import { diskController } from './kvm-scsi.ts';
import { bool, type ParameterTable, parameterSince, textRule } from './parameter.ts';
import type { Conflict } from './traits.ts';

export type { DiskRole };

const loaders = textRule(
  'files in the guest, separated by colons',
  'up to 8 paths such as /EFI/debian/shimx64.efi, separated by colons',
  (value) => /^(\/[\w./+-]{1,120}(:\/[\w./+-]{1,120}){0,7})?$/.test(value),
);

export const firmware_parameters: ParameterTable = {
  uefi: parameterSince(3, { concerns: 'guest', members: 'any' }, bool, 'Boot with UEFI instead of a BIOS'),
  secure_boot: parameterSince(
    3,
    { concerns: 'guest', members: 'any' },
    bool,
    "Boot with UEFI and enforce Secure Boot with Microsoft's keys; implies the machine type q35",
  ),
  tpm: parameterSince(3, { concerns: 'guest', members: 'any' }, bool, 'Add an emulated TPM 2.0'),
  uefi_loaders: {
    ...parameterSince(
      6,
      'guest',
      loaders,
      'Boot loaders on the EFI partition that get boot entries when the UEFI variables are created',
    ),
    is_individual: true,
  },
};

/**
 * Returns the roles of the state disks that a guest uses, which are the small disks for UEFI variables and
 * the TPM. Secure Boot has its own disk of UEFI variables, because it would not be enforced with variables
 * that were created without keys.
 */
export function rolesInUse(params: Params): readonly DiskRole[] {
  return disk_roles.filter(
    (role) => params[role] === true && !(role === 'uefi' && params['secure_boot'] === true),
  );
}

/** Whether Skein can create state disks with this template. */
export const holdsState = (template: string): boolean =>
  hasDisks(template) && templateOf(template).adoption !== 'only';

/**
 * Sets the machine type to q35 if Secure Boot is on and no type is set. Only q35 can prevent the guest's
 * operating system from overwriting the keys.
 */
export function withImpliedMachine(params: Params): Params {
  return params['secure_boot'] === true && !params['machine_version']
    ? { ...params, machine_version: 'q35' }
    : params;
}

function problemOf(role: DiskRole, params: Params): string | null {
  const machine = String(withImpliedMachine(params)['machine_version'] || 'pc');
  if (params['acpi'] === false) return 'requires acpi';
  if (!/^(pc|q35)/.test(machine)) return `requires the machine type pc or q35, not ${machine}`;
  const controller = diskController(params);
  // The firmware has no driver for lsi and megasas either, but earlier releases accepted those.
  const lacks_driver = controller === 'pvscsi' || controller === 'mptsas1068';
  if (role !== 'tpm' && lacks_driver && !params['kernel_path'])
    return `cannot boot from scsi_controller_type=${controller}, for which the firmware has no driver; use disk_type=sata`;
  if (role === 'secure_boot') {
    if (!/^(pc-)?q35/.test(machine)) return `requires machine_version=q35, not ${machine}`;
    if (params['uefi'] === false) return 'cannot be combined with uefi=false';
    if (params['kernel_path'])
      return 'cannot be combined with kernel_path, which bypasses the signature check';
  }
  if (role === 'tpm') {
    // The TPM emulator must run as the same user as QEMU, and QEMU must still be able to open a socket for it
    // later.
    if (params['use_chroot'] === true) return 'cannot be combined with use_chroot';
    if (['user', 'pool'].includes(String(params['security_model'])))
      return `cannot be combined with security_model=${params['security_model']}`;
  }
  const own_device = role === 'tpm' ? /-tpmdev\b/ : /-bios\b|pflash/;
  const found = own_device.exec(String(params['kvm_extra'] ?? ''));
  return found && `cannot be combined with ${found[0]} in kvm_extra`;
}

/**
 * Returns the firmware and TPM parameters that conflict with the instance's other settings.
 * @param disk_template Undefined if the template is not known.
 */
export function firmwareConflicts(params: Params, disk_template?: string): readonly Conflict[] {
  return rolesInUse(params).flatMap((name) => {
    const problem =
      disk_template === undefined || holdsState(disk_template)
        ? problemOf(name, params)
        : `needs a disk for its state, which disk template ${disk_template} cannot create`;
    return problem === null ? [] : [{ name, text: `hypervisor parameter ${name}=true ${problem}` }];
  });
}
