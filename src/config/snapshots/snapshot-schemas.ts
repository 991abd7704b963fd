/** The schemas of instance snapshots, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import type { Infer } from '../table-schema.ts';

/** The data of one disk in a snapshot. It has the same name on every node. */
const snapshotVolume = z.strictObject({
  uuid: is.id,
  /** The uuid and the `logical_id` of the disk. */
  disk: is.id,
  origin: is.logicalId,
  /** The template whose driver manages the volume. */
  dev_type: is.name,
  /** The size in MiB when the snapshot was taken. The disk may have grown since. */
  size: is.ordinal,
  logical_id: is.logicalId,
  params: z.exactOptional(is.params),
});
export type SnapshotVolume = Infer<typeof snapshotVolume>;

/**
 * The status of one node's copy of a snapshot. A node deletes the volumes of a `stale` copy by itself, and
 * then reports that.
 */
export const copyStatus = z.enum(['partial', 'complete', 'stale']);
export type CopyStatus = Infer<typeof copyStatus>;
export const consistency = z.enum(['stopped', 'frozen', 'crash']);

/** A new snapshot, as it appears in the command `snapshot-add`. */
export const newSnapshot = z.strictObject({
  uuid: is.id,
  name: is.name,
  description: is.text,
  /** The uuid of its instance, which may be gone while the snapshot is being removed. */
  instance: is.id,
  /**
   * Set if the job that takes the snapshot also removes it. Such a snapshot does not count toward a quota.
   */
  temporary: z.exactOptional(z.literal(true)),
  /** `native` uses the storage's own snapshot feature, and `copy` copies the data to a new volume. */
  method: z.enum(['native', 'copy']),
  volumes: z.array(snapshotVolume).min(1).max(limits.disks_per_instance),
});
