/**
 * Checksums of what is written to disk. CRC32 finds torn and rotted bytes; the chain hash ties each record to
 * all that came before it, so that a record that is missing, old or in the wrong place is found too.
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
  // As text: a buffer from Node costs twice as much as the hash in it.
  const digest = hash('sha256', record, 'binary');
  const chain = new Uint8Array(chain_bytes);
  for (let at = 0; at < chain_bytes; at += 1) chain[at] = digest.charCodeAt(at);
  return chain;
}

/**
 * Whether two byte strings are equal. For hashes: of so few bytes a loop is over before a call of Node's has
 * begun.
 */
export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}
