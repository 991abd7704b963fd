/** Converts another hypervisor's UEFI variables and TPM state into state disks. This module does no I/O. */

import { withPortableEntries } from '../../src/drivers/hypervisor/kvm/firmware/boot-entries.ts';
import {
  max_state_bytes,
  slotFor,
  tpm_store_bytes,
} from '../../src/drivers/hypervisor/kvm/firmware/tpm-store.ts';
import {
  isVariableStore,
  variable_store_bytes,
} from '../../src/drivers/hypervisor/kvm/firmware/variable-store.ts';

/**
 * Returns a raw image for the disk of UEFI variables, or null if the bytes are blank or of another format.
 */
export function uefiStateDisk(bytes: Buffer): Buffer | null {
  return isVariableStore(bytes) ? withPortableEntries(bytes.subarray(0, variable_store_bytes)) : null;
}

/** The header of swtpm's linear back end is little-endian. The first file in it is the permanent state. */
const linear = { magic_and_version: 'nilmptws\x01', offset_at: 12, length_at: 16, header_bytes: 192 };

function permanentState(bytes: Buffer): Buffer {
  const start = bytes.toString('latin1', 0, linear.magic_and_version.length);
  if (bytes.length < linear.header_bytes || start !== linear.magic_and_version) return bytes;
  return bytes
    .subarray(bytes.readUInt32LE(linear.offset_at))
    .subarray(0, bytes.readUInt32LE(linear.length_at));
}

/** The state has a big-endian header of swtpm, a tag with a length, and then the data of libtpms. */
const state_at = { length: 6, tag: 10, magic: 18, rest: 22 };
const swtpm_version = 2;
const unencrypted_tag = 1;
const tpm2_magic = 0xab364723;

/** Returns a raw image for the TPM's disk, or null if the bytes are blank, encrypted or of another format. */
export function tpmStateDisk(bytes: Buffer): Buffer | null {
  const state = permanentState(bytes);
  if (state.length < state_at.rest) return null;
  const length = state.readUInt32BE(state_at.length);
  const is_usable =
    state[0] === swtpm_version &&
    state.readUInt16BE(state_at.tag) === unencrypted_tag &&
    state.readUInt32BE(state_at.magic) === tpm2_magic &&
    length > state_at.rest &&
    length <= Math.min(state.length, max_state_bytes);
  if (!is_usable) return null;
  // The image covers both slots, because a new volume may hold the state of an earlier instance.
  return Buffer.concat([slotFor({ sequence: 1, state: state.subarray(0, length) }).bytes], tpm_store_bytes);
}
