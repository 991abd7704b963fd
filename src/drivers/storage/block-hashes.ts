import { hash } from 'node:crypto';

const zeros = Buffer.alloc(1 << 20);
let zeros_hash: string | undefined;

/** Returns the SHA-256 of each block. The hash of a MiB of zeros is remembered, because it is so common. */
export function blockHashes(bytes: Uint8Array, block_bytes: number): string[] {
  const hashes: string[] = [];
  for (let at = 0; at < bytes.length; at += block_bytes) {
    const block = bytes.subarray(at, at + block_bytes);
    if (block.length === zeros.length && zeros.equals(block)) {
      zeros_hash ??= hash('sha256', zeros, 'base64');
      hashes.push(zeros_hash);
    } else hashes.push(hash('sha256', block, 'base64'));
  }
  return hashes;
}
