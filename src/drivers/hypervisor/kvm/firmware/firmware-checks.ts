/** Checks that this host can give a guest its firmware and TPM. */
import { existsSync } from 'node:fs';
import { rolesInUse } from '../../../../config/hypervisors/kvm-firmware.ts';
import { findProgram } from '../../../process/program-path.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { ovmfFiles } from './ovmf.ts';

/** Rejects if a package is missing that the parameters need. */
export async function checkFirmwarePackages(hvparams: GuestSpec['hvparams']): Promise<void> {
  for (const role of rolesInUse(hvparams)) {
    const is_installed =
      role === 'tpm'
        ? (await findProgram('swtpm')) !== null
        : Object.values(ovmfFiles(role)).every(existsSync);
    if (is_installed) continue;
    const needed = role === 'tpm' ? 'swtpm' : 'ovmf';
    throw new DriverError(
      'not-found',
      `hypervisor parameter ${role}=true needs the package ${needed}, which is not installed`,
      `apt install ${needed}`,
    );
  }
}

/**
 * Throws if UEFI or the TPM is enabled without its state disk, the small disk that holds the UEFI variables
 * or the TPM's state. That happens if the parameter is given for only one start, which creates no state disk.
 */
export function checkStateDisks({ name, hvparams, disks }: GuestSpec): void {
  const role = rolesInUse(hvparams).find((each) => !disks.some((disk) => disk.role === each));
  if (role === undefined) return;
  throw new DriverError(
    'invalid',
    `hypervisor parameter ${role}=true needs a state disk, which instance ${name} does not have`,
    `skein instance modify -H ${role}=true ${name}`,
  );
}
