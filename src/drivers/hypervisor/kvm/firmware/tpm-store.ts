/**
 * The format of a TPM's state disk. It has two slots, which are written in turn, so a write that is
 * interrupted leaves the previous state. A slot holds a magic number, a SHA-256 of the rest, a sequence
 * number, a length and the state.
 */
import { createHash } from 'node:crypto';

const magic = Buffer.from('SKEINTPM');
const hash_at = 8;
const sequence_at = 40;
const length_at = 48;
const state_at = 52;
const slot_bytes = 512 * 1024;
const block_bytes = 4096;

export const tpm_store_bytes = 2 * slot_bytes;
export const max_state_bytes = slot_bytes - state_at;

export interface SavedState {
  /** The number of this save. The first one is 1. */
  readonly sequence: number;
  readonly state: Buffer;
}

const hashOf = (bytes: Buffer): Buffer => createHash('sha256').update(bytes).digest();

function readSlot(slot: Buffer): SavedState | null {
  if (!slot.subarray(0, hash_at).equals(magic)) return null;
  const end = state_at + slot.readUInt32BE(length_at);
  if (!hashOf(slot.subarray(sequence_at, end)).equals(slot.subarray(hash_at, sequence_at))) return null;
  return { sequence: Number(slot.readBigUInt64BE(sequence_at)), state: slot.subarray(state_at, end) };
}

/**
 * The newest complete state; null if none was ever saved.
 * @throws Error if the disk is damaged. A new TPM in its place would hide that the keys are lost
 */
export function newestState(store: Buffer): SavedState | null {
  const slots = [store.subarray(0, slot_bytes), store.subarray(slot_bytes, tpm_store_bytes)];
  const [newest] = slots.flatMap((slot) => readSlot(slot) ?? []).sort((a, b) => b.sequence - a.sequence);
  // If the second slot is still empty, the TPM is new and not damaged: the very first write goes to the first
  // slot, and may have been interrupted.
  if (newest !== undefined || slots[1]!.every((byte) => byte === 0)) return newest ?? null;
  throw new Error('both copies of the TPM state are damaged');
}

/** The write that saves a state. It does not touch the slot of the previous sequence number. */
export function slotFor({ sequence, state }: SavedState): {
  readonly offset: number;
  readonly bytes: Buffer;
} {
  const end = state_at + state.length;
  if (end > slot_bytes) throw new Error(`the TPM state is too large (${state.length} bytes)`);
  const bytes = Buffer.alloc(Math.ceil(end / block_bytes) * block_bytes);
  magic.copy(bytes);
  bytes.writeBigUInt64BE(BigInt(sequence), sequence_at);
  bytes.writeUInt32BE(state.length, length_at);
  state.copy(bytes, state_at);
  hashOf(bytes.subarray(sequence_at, end)).copy(bytes, hash_at);
  return { offset: ((sequence - 1) % 2) * slot_bytes, bytes };
}
