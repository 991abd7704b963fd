/** Disks and their replicas as commands carry them. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import { disk_roles } from './state-disks.ts';

/**
 * Where the replicas of a disk are, and which are in sync. This record decides, never the data found on a
 * host.
 */
export const diskMirror = z.strictObject({
  /** The uuids of the nodes with a replica: the owner, and the secondary node if there is one. */
  nodes: z.array(is.id).min(1).max(2),
  /**
   * Raised whenever the set of replicas in sync changes, which ends whatever was permitted under the last
   * one.
   */
  epoch: is.ordinal,
  /**
   * The uuids of the nodes whose replicas have every acknowledged write. See switched.ts for when the owner
   * is not among them.
   */
  in_sync: z.array(is.id).min(1).max(2),
  /**
   * The epoch in which the two nodes became a pair. A record of differences from before it is about another
   * replica.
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
   * The uuids of nodes that had a replica and may still have it. They remove it themselves, unless it is
   * kept.
   */
  stale: z.exactOptional(z.array(is.id).max(limits.stale_copies)),
});

/** How a replica fails to show its recorded generation. An `unmarked` one has no generation at all. */
export const replicaFault = z.enum(['old', 'missing', 'unreadable', 'foreign', 'unmarked']);

/** A disk as `instance-add` carries it. */
export const newDisk = z.strictObject({
  uuid: is.id,
  name: z.nullable(is.name),
  /** The name of its disk template. */
  dev_type: is.name,
  /** MiB. */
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
  /** Only state disks have it (feature level 3). */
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
