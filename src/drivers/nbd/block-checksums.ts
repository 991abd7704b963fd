/**
 * Checksums of a disk's clusters (blocks of 64 KiB), which show what has changed when there is no dirty
 * bitmap. A record is the number of a cluster in four bytes, followed by its SHA-256 sum. A weaker sum would
 * let an attacker who supplies a guest's data hide a change.
 */

import { hash } from 'node:crypto';
import { isZero } from '../storage/data-extents.ts';
import { cluster_bytes } from './disk-reader.ts';

export const record_bytes = 36;

export interface BlockChecksum {
  readonly cluster: number;
  readonly sum: Buffer;
}

export const zero_sum: Buffer = hash('sha256', Buffer.alloc(cluster_bytes), 'buffer');

/** Hashes one cluster in the thread pool, so that the copy goes on meanwhile. */
export async function sumOf(cluster: Buffer): Promise<Buffer> {
  if (isZero(cluster)) return zero_sum;
  return Buffer.from(await crypto.subtle.digest('SHA-256', cluster as Buffer<ArrayBuffer>));
}

/** The records of whole clusters that begin at `offset` of the disk. */
export function recordsOf(bytes: Uint8Array, offset: number): Buffer {
  const count = bytes.length / cluster_bytes;
  const records = Buffer.alloc(count * record_bytes);
  for (let at = 0; at < count; at++) {
    const data = bytes.subarray(at * cluster_bytes, (at + 1) * cluster_bytes);
    const sum = isZero(data) ? zero_sum : hash('sha256', data, 'buffer');
    writeRecord({ cluster: offset / cluster_bytes + at, sum }, records, at * record_bytes);
  }
  return records;
}

export function writeRecord({ cluster, sum }: BlockChecksum, into: Buffer, at: number): void {
  sum.copy(into, into.writeUInt32BE(cluster, at));
}

export function readRecords(bytes: Buffer): BlockChecksum[] {
  return Array.from({ length: bytes.length / record_bytes }, (_none, at) => ({
    cluster: bytes.readUInt32BE(at * record_bytes),
    sum: bytes.subarray(at * record_bytes + 4, (at + 1) * record_bytes),
  }));
}
