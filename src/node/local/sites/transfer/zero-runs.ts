/**
 * Packs data for a transfer by leaving out its blocks of zeros. This pays off because a qcow2 table of 64 KiB
 * may describe only a single cluster. The packed form has one bit for each block, followed by the blocks
 * whose bit is set. This file does no I/O.
 */

const block_bytes = 1_024;
const zeros = Buffer.alloc(block_bytes);

const mapBytes = (length: number): number => Math.ceil(length / block_bytes / 8);

export function packZeros(bytes: Uint8Array): Uint8Array {
  const map = new Uint8Array(mapBytes(bytes.length));
  const parts: Uint8Array[] = [map];
  for (let at = 0; at * block_bytes < bytes.length; at++) {
    const block = bytes.subarray(at * block_bytes, (at + 1) * block_bytes);
    if (zeros.equals(block)) continue;
    map[at >> 3]! |= 1 << (at & 7);
    parts.push(block);
  }
  return Buffer.concat(parts);
}

/** @param length The length of the original data in bytes. */
export function unpackZeros(packed: Uint8Array, length: number): Uint8Array {
  const bytes = Buffer.alloc(length);
  let used = mapBytes(length);
  for (let at = 0; at * block_bytes < length; at++) {
    if (((packed[at >> 3] ?? 0) & (1 << (at & 7))) === 0) continue;
    const size = Math.min(block_bytes, length - at * block_bytes);
    bytes.set(packed.subarray(used, used + size), at * block_bytes);
    used += size;
  }
  if (used !== packed.length) throw new Error(`a piece has ${packed.length} bytes: expected ${used}`);
  return bytes;
}
