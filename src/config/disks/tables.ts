/**
 * Declares the tables of the replicated state that hold disks, and the generations and comparisons of their
 * replicas. A generation is a counter that is also stored with the replica, so that an outdated copy can be
 * detected. A disk's owner is the primary node of its instance.
 */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './disk-schemas.ts';

export const disk_tables = {
  disks: table<Disk>({ level: 1 }),
  replica_comparisons: table<ReplicaComparison>({ level: 5, disposable: true }),
  replica_generations: table<ReplicaGenerations>({ level: 6, disposable: true }),
  pending_removals: table<PendingRemoval>({ level: 6, disposable: true }),
  former_disks: table<FormerDisks>({ level: 7, disposable: true }),
  aside_replicas: table<AsideReplica>({
    level: 7,
    what: 'replicas that are kept until their successors are in sync',
  }),
};

/**
 * A former secondary replica that stays under another name until its successor on the same node is in sync.
 * Its key is the UUID of the disk. It outlasts the disk, until the node has deleted the volume.
 */
export interface AsideReplica extends KeptReplica {
  readonly disk: string;
  readonly instance: string;
  readonly log_index: number;
  readonly dev_type: string;
  /** The replica under its ordinary name. */
  readonly volume: Infer<typeof schemas.volume>;
  /**
   * The node renames the replica while it is `leaving` or `returning`. Once it has `returned`, the record
   * stands for its unfinished successor.
   */
  readonly status: 'leaving' | 'kept' | 'returning' | 'returned' | 'released';
}

/** The disks that one move or conversion has replaced, as long as a host has one of their volumes. */
export interface FormerDisks {
  readonly id: string;
  /** The UUID of the instance, or '' for a detached disk. */
  readonly instance: string;
  readonly log_index: number;
  readonly time: number;
  /** The UUIDs of all disks that the instance had. */
  readonly order: readonly string[];
  readonly disks: readonly Disk[];
  /**
   * The volumes that are not deleted yet. `node` is null on shared storage. A replica that lacked writes is
   * `behind`: its deletion needs the same proof, but it is no way back.
   */
  readonly volumes: readonly {
    readonly disk: string;
    readonly node: string | null;
    readonly behind?: true;
  }[];
  /** The UUIDs of the disks that got the data. After a move between nodes, they are those of `disks`. */
  readonly successors: readonly string[];
}

export interface PendingRemoval extends Infer<typeof schemas.pendingRemoval> {
  /** The cluster's generation at the time of the notice. */
  readonly generation: number;
}

export type ReplicaFault = Infer<typeof schemas.replicaFault>;

/** The node has durably stored this generation, or a later one, with its replica. */
export interface ReplicaGeneration {
  readonly node: string;
  readonly id: string;
  readonly number: number;
}

export interface OutdatedReplica {
  readonly node: string;
  readonly fault: ReplicaFault;
}

/**
 * The generations of a disk's replicas, stored under the disk's UUID. They are not part of the disk's record,
 * because they change often and each change would raise the disk's serial number.
 */
export interface ReplicaGenerations {
  readonly disk: string;
  readonly replicas: readonly ReplicaGeneration[];
  /**
   * A value of the disk's `mirror.epoch`. While the disk is in this epoch, nothing is written to it, and both
   * replicas have every flushed write.
   */
  readonly unwritten_in?: number;
  readonly last_fault?: OutdatedReplica & { readonly time: number };
}

export type ComparisonOutcome = Infer<typeof schemas.comparisonOutcome>;

/** The last comparison of a disk's replicas. Its key is the UUID of the disk. */
export interface ReplicaComparison {
  readonly disk: string;
  /**
   * `since` and `epoch` are copied from the disk's `mirror` at the time of the comparison. A different
   * `since` shows that the secondary replica has been rebuilt or moved since.
   */
  readonly since: number;
  readonly epoch: number;
  /** When the last comparison was completed, or null if every attempt has failed. */
  readonly time: number | null;
  readonly differs_at: number | null;
  /** The error of the last attempt, or null if that attempt was completed. */
  readonly error: string | null;
}

export interface DiskMirror extends Infer<typeof schemas.diskMirror> {
  /**
   * Set if the secondary replica may be out of date after a recovery from a lost quorum. According to the
   * surviving Raft log it was in sync, but the owner has not been seen since. An operator may start the guest
   * from it. If the owner's replica has failed, the mark stays until an operator has chosen a replica, even
   * if the owner is seen.
   */
  readonly doubted?: true;
  /**
   * These replicas do not show their recorded generations, and are not used even if they are listed in
   * `in_sync`.
   */
  readonly outdated?: readonly OutdatedReplica[];
  /** The former replicas (`stale`) that must not be deleted yet, because their successor is not in sync. */
  readonly kept?: readonly KeptReplica[];
  /**
   * The administrator has activated the disk of a stopped instance, and may be writing the primary replica.
   */
  readonly activated?: true;
}

export interface KeptReplica {
  readonly node: string;
  /** When it was replaced. */
  readonly time: number;
  /** Whether the replica had every acknowledged write when it was replaced. */
  readonly in_sync: boolean;
}

export interface Disk extends Infer<typeof schemas.newDisk>, Stamps {
  /** Set while the disk belongs to no instance. */
  readonly detached?: {
    /** The uuid of the node that has its data; null if every node reaches it. */
    readonly node: string | null;
    /** The uuid of the last instance that had it, which may no longer exist. */
    readonly from: string;
    /** The name of the project that owns it. */
    readonly project?: string;
  };
  readonly mirror?: DiskMirror;
}
