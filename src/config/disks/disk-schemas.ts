/** The schemas of disks and their replicas, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { disk_roles } from './state-disks.ts';

/**
 * Where the replicas of a disk are, and which of them are in sync. This record is authoritative, never the
 * data that is found on a host.
 */
export const diskMirror = z.strictObject({
  /**
   * The UUIDs of the nodes with a replica: the primary node (the instance's owner), and the secondary node if
   * there is one.
   */
  nodes: z.array(is.id).min(1).max(2),
  /**
   * A counter that is raised whenever a replica drops out of sync, and on some other changes. Operations that
   * were permitted in the previous epoch are then refused.
   */
  epoch: is.ordinal,
  /**
   * The UUIDs of the nodes whose replicas have every acknowledged write. The primary node is among them,
   * unless its storage has failed and the guest uses only the secondary replica (see switched.ts).
   */
  in_sync: z.array(is.id).min(1).max(2),
  /**
   * The epoch in which the two nodes became a pair. A record of differences (a dirty bitmap) from an earlier
   * epoch refers to a different replica.
   */
  since: is.ordinal,
  /**
   * Both replicas are known to be identical: the guest stopped with no write in flight. It is cleared before
   * the next write.
   */
  even: z.exactOptional(z.literal(true)),
  /**
   * The owner's replica has returned an I/O error and may lack writes that the other has. Cleared when the
   * owner changes.
   */
  own_failed: z.exactOptional(z.literal(true)),
  /**
   * The UUIDs of nodes that had a replica and may still have it. They delete it themselves, unless it is kept
   * as a fallback until its successor is in sync.
   */
  stale: z.exactOptional(z.array(is.id).max(limits.stale_copies)),
});

/**
 * The ways in which a replica can fail the check of its generation, which is a counter stored with the
 * replica to detect outdated copies. An `unmarked` replica has no generation at all.
 */
export const replicaFault = z.enum(['old', 'missing', 'unreadable', 'foreign', 'unmarked']);

/** A new disk, as it appears in commands such as `instance-add`. */
export const newDisk = z.strictObject({
  uuid: is.id,
  name: z.nullable(is.name),
  /** The name of its disk template. */
  dev_type: is.name,
  /** The size in MiB. */
  size: z.int().min(1).max(limits.disk_mib),
  mode: z.enum(['rw', 'ro']),
  logical_id: is.logicalId,
  iv_name: is.name,
  /** The uuid of its instance. Like `iv_name`, it is '' while the disk is detached. */
  instance: is.id,
  /** Only replicated disks have it. */
  mirror: z.exactOptional(diskMirror),
  /** Its own disk parameters (feature level 3). */
  params: z.exactOptional(is.params),
  /**
   * What the disk holds if it is a state disk, for UEFI variables or a TPM (feature level 3). Other disks
   * have no role.
   */
  role: z.exactOptional(z.enum(disk_roles)),
});

export const attached = z.strictObject({ uuid: is.id, if_serial: is.count, copy: z.exactOptional(is.id) });
export const detached = z.strictObject({
  uuid: is.id,
  name: z.nullable(is.name),
  mode: z.enum(['rw', 'ro']),
  copy: z.exactOptional(z.strictObject({ uuid: is.id, logical_id: is.logicalId })),
});

/** `differs_at` is the offset of the first block that differs, or null if the replicas are identical. */
export const comparisonOutcome = z.union([
  z.strictObject({ differs_at: z.nullable(is.count) }),
  z.strictObject({ error: is.text }),
]);

/** The description of a volume that a storage driver gets. */
export const volume = z.object({
  uuid: z.string(),
  instance_name: z.string(),
  index: z.number(),
  size: z.number(),
  mode: z.enum(['rw', 'ro']),
  logical_id: z.array(z.union([z.string(), z.number()])),
  params: z.exactOptional(z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()]))),
  name: z.exactOptional(z.string()),
});

export const pendingRemoval = z.strictObject({
  id: is.name,
  /** The volumes are deleted only after this job has ended, and only if no disk has them then. */
  job: is.jobId,
  node: is.id,
  disks: z.array(z.strictObject({ template: is.name, spec: volume })),
});
