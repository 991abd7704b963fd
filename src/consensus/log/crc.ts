/**
 * Checksums for the Raft log on disk. CRC32 detects torn writes and corrupted bytes. The chain hash links
 * each record to all earlier records, so that a missing, stale or misplaced record is detected too.
 */
import { hash } from 'node:crypto';
import { crc32 as zlibCrc32 } from 'node:zlib';

/** Bytes of a chain hash: SHA-256, cut to 128 bits. */
export const chain_bytes = 16;

/** CRC32 (IEEE 802.3) of `bytes`. */
export function crc32(bytes: Uint8Array): number {
  return zlibCrc32(bytes);
}

/** The chain hash of a record whose bytes include its predecessor's chain hash. */
export function chainHash(record: Uint8Array): Uint8Array {
  // The digest is requested as a string, because Node's allocation of a buffer costs twice as much as the
  // hash itself.
  const digest = hash('sha256', record, 'binary');
  const chain = new Uint8Array(chain_bytes);
  for (let at = 0; at < chain_bytes; at += 1) chain[at] = digest.charCodeAt(at);
  return chain;
}

/**
 * Returns whether two byte strings are equal. It is meant for hashes, which are so short that a loop is
 * faster than a call into Node's native code.
 */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}
