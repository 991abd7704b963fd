/** The UEFI firmware of Debian's package `ovmf`. */
import { readFile } from 'node:fs/promises';
import type { DiskRole } from '../../../../config/hypervisors/kvm-firmware.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { withLoaders } from './boot-entries.ts';
import { variable_store_bytes } from './variable-store.ts';

const directory = '/usr/share/OVMF';

export function ovmfFiles(role: DiskRole): { readonly code: string; readonly variables: string } {
  return role === 'secure_boot'
    ? { code: `${directory}/OVMF_CODE_4M.secboot.fd`, variables: `${directory}/OVMF_VARS_4M.ms.fd` }
    : { code: `${directory}/OVMF_CODE_4M.fd`, variables: `${directory}/OVMF_VARS_4M.fd` };
}

/** The contents of a new variable store. */
export async function variableTemplate(
  role: DiskRole,
  hvparams: GuestSpec['hvparams'] = {},
): Promise<Uint8Array> {
  const path = ovmfFiles(role).variables;
  const bytes = await readFile(path).catch((error: Error) => {
    throw new DriverError('not-found', `cannot read the UEFI variables: ${error.message}`, 'install ovmf');
  });
  const loaders = String(hvparams['uefi_loaders'] ?? '').match(/[^:]+/g) ?? [];
  if (bytes.length === variable_store_bytes) return withLoaders(bytes, loaders);
  throw new DriverError('unsupported', `${path} has ${bytes.length} bytes: expected ${variable_store_bytes}`);
}

/**
 * Returns the options that limit the raw block node of a disk with UEFI variables to the size of the variable
 * store. Other disks get no limit.
 */
export const sizeLimit = (disk: { readonly role?: DiskRole } | undefined): { readonly size?: number } =>
  disk?.role === undefined || disk.role === 'tpm' ? {} : { size: variable_store_bytes };
