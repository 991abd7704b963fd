import { hash } from 'node:crypto';
import { isZero } from './data-extents.ts';

const mib = 1 << 20;
let zero_mib_hash: string | undefined;

/** The hash of a MiB of zeros is remembered, because it is so common. */
export function hashOfZeros(length: number): string {
  if (length !== mib) return hash('sha256', Buffer.alloc(length), 'base64');
  zero_mib_hash ??= hash('sha256', Buffer.alloc(mib), 'base64');
  return zero_mib_hash;
}

/** Returns the SHA-256 of each block. */
export function blockHashes(bytes: Uint8Array, block_bytes: number): string[] {
  const hashes: string[] = [];
  for (let at = 0; at < bytes.length; at += block_bytes) {
    const block = bytes.subarray(at, at + block_bytes);
    hashes.push(block.length === mib && isZero(block) ? hashOfZeros(mib) : hash('sha256', block, 'base64'));
  }
  return hashes;
}
