/** The UEFI firmware of Debian's package `ovmf`. */
import { readFile } from 'node:fs/promises';
import type { DiskRole } from '../../../../config/hypervisors/kvm-firmware.ts';
import { DriverError } from '../../../types.ts';
import type { Enrollment, SecureBootDriver } from '../../secure-boot-types.ts';
import type { GuestSpec } from '../../types.ts';
import { withLoaders } from './boot-entries.ts';
import { certificatesIn, planEnrollment } from './certificates.ts';
import { afterWrites, variable_store_bytes } from './variable-store.ts';
import { requireVirtFwVars, suppliedLists } from './virt-fw-vars.ts';

const directory = '/usr/share/OVMF';

export function ovmfFiles(role: DiskRole): { readonly code: string; readonly variables: string } {
  return role === 'secure_boot'
    ? { code: `${directory}/OVMF_CODE_4M.secboot.fd`, variables: `${directory}/OVMF_VARS_4M.ms.fd` }
    : { code: `${directory}/OVMF_CODE_4M.fd`, variables: `${directory}/OVMF_VARS_4M.fd` };
}

async function readTemplate(role: DiskRole): Promise<Buffer> {
  const path = ovmfFiles(role).variables;
  const bytes = await readFile(path).catch((error: Error) => {
    throw new DriverError('not-found', `cannot read the UEFI variables: ${error.message}`, 'install ovmf');
  });
  if (bytes.length === variable_store_bytes) return bytes;
  throw new DriverError('unsupported', `${path} has ${bytes.length} bytes: expected ${variable_store_bytes}`);
}

/** A store that has all certificates needs no program. */
async function enrollmentOf(store: Buffer): Promise<Enrollment> {
  return planEnrollment(store, certificatesIn(store).missing.length > 0 ? await suppliedLists() : []);
}

export const secure_boot: SecureBootDriver = {
  store_bytes: variable_store_bytes,
  certificatesIn: (store) => certificatesIn(Buffer.from(store)),
  planEnrollment: (store) => enrollmentOf(Buffer.from(store)),
  async checkPackages() {
    if (certificatesIn(await readTemplate('secure_boot')).missing.length > 0) await requireVirtFwVars();
  },
};

/**
 * The contents of a new variable store.
 * @param onMissing Gets the reason if a store for Secure Boot has to do without the certificates of 2023.
 */
export async function variableTemplate(
  role: DiskRole,
  hvparams: GuestSpec['hvparams'] = {},
  onMissing?: (error: Error) => void,
): Promise<Uint8Array> {
  const loaders = String(hvparams['uefi_loaders'] ?? '').match(/[^:]+/g) ?? [];
  const store = withLoaders(await readTemplate(role), loaders);
  if (role !== 'secure_boot') return store;
  try {
    return afterWrites(store, (await enrollmentOf(store)).writes);
  } catch (error) {
    onMissing?.(error as Error);
    return store;
  }
}

/**
 * Returns the options that limit the raw block node of a disk with UEFI variables to the size of the variable
 * store. Other disks get no limit.
 */
export const sizeLimit = (disk: { readonly role?: DiskRole } | undefined): { readonly size?: number } =>
  disk?.role === undefined || disk.role === 'tpm' ? {} : { size: variable_store_bytes };
