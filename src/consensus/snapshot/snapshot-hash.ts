/**
 * The hash with which a snapshot transfer is verified. It is SHA-256 over the snapshot's metadata and all of
 * its chunks, so neither the state nor its index, term or configuration can change in transit unnoticed.
 */
import { createHash } from 'node:crypto';
import type { SnapshotMeta } from '../types.ts';
import { packArray, packMeta } from '../wire.ts';

/** Returns a hash that already covers `meta`. The caller must update it with each chunk, in order. */
export function snapshotHash(meta: SnapshotMeta): ReturnType<typeof createHash> {
  return createHash('sha256').update(packArray(packMeta(meta)));
}
