/**
 * Builds QEMU's arguments for UEFI, the TPM and their state disks, which are the small disks that hold the
 * UEFI variables and the TPM's state. This module does no I/O.
 */
import { type DiskRole, rolesInUse } from '../../../../config/hypervisors/kvm-firmware.ts';
import type { GuestSpec } from '../../types.ts';
import { openingNode } from '../disks/emulated-fua.ts';
import { diskParts, escaped } from '../hardware/guest-devices.ts';
import { ovmfFiles } from './ovmf.ts';
import { tpmFiles } from './tpm-files.ts';

/** Only code in System Management Mode may write the variables. OVMF cannot resume from S3 in that mode. */
const secure_boot = [
  '-machine',
  'smm=on',
  '-global',
  'driver=cfi.pflash01,property=secure,value=on',
  '-global',
  'ICH9-LPC.disable_s3=1',
];

/**
 * Returns the arguments for the UEFI flash devices. A guest cannot flush flash memory, so each write is
 * flushed. Only `-drive` has a cache mode for that.
 */
function flash(role: DiskRole, node: Readonly<Record<string, unknown>>): readonly string[] {
  const { cache, ...options } = node;
  const mode = (cache as { readonly direct: boolean }).direct ? 'directsync' : 'writethrough';
  return [
    ...(role === 'secure_boot' ? secure_boot : []),
    '-drive',
    `if=pflash,unit=0,format=raw,readonly=on,file=${ovmfFiles(role).code}`,
    '-drive',
    `if=pflash,unit=1,cache=${mode},file=json:${escaped(JSON.stringify(options))}`,
  ];
}

/**
 * Returns the arguments for the TPM. At its start, QEMU waits until the relay (tpm-relay.ts) has connected.
 */
function tpm(directory: string): readonly string[] {
  return [
    '-chardev',
    `socket,id=tpm-control,path=${escaped(tpmFiles(directory).control)},server=on,wait=on`,
    '-tpmdev',
    'emulator,id=tpm0,chardev=tpm-control',
    '-device',
    'tpm-tis,id=dev-tpm,tpmdev=tpm0',
  ];
}

/**
 * Returns the arguments for the state disks, the UEFI firmware and the TPM. A state disk that is not in use
 * is opened too, because QEMU replicates and migrates it.
 * @param directory The guest's runtime directory.
 */
export function firmwareArguments(
  guest: GuestSpec,
  directory: string,
  emulates_fua = false,
): readonly string[] {
  const in_use = rolesInUse(guest.hvparams);
  const disks = guest.disks.flatMap(({ role }, index) => {
    if (role === undefined) return [];
    const { file } = diskParts(guest, index);
    const node = openingNode(guest, index, emulates_fua);
    const top =
      role !== 'tpm' && in_use.includes(role) ? flash(role, node) : ['-blockdev', JSON.stringify(node)];
    return ['-blockdev', JSON.stringify(file), ...top];
  });
  return in_use.includes('tpm') ? [...disks, ...tpm(directory)] : disks;
}
