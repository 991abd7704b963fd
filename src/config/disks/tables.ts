/**
 * Declares the tables of the replicated state that hold disks, and the generations and comparisons of their
 * replicas.
 */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './disk-schemas.ts';

export const disk_tables = {
  disks: table<Disk>({ level: 1 }),
  replica_comparisons: table<ReplicaComparison>({ level: 5, disposable: true }),
  replica_generations: table<ReplicaGenerations>({ level: 6, disposable: true }),
};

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
   * An epoch of the disk in which nothing is written, and in which both replicas have every flushed write.
   */
  readonly unwritten_in?: number;
  readonly last_fault?: OutdatedReplica & { readonly time: number };
}

export type ComparisonOutcome = Infer<typeof schemas.comparisonOutcome>;

/** The last comparison of a disk's replicas. Its key is the UUID of the disk. */
export interface ReplicaComparison {
  readonly disk: string;
  /** `since` and `epoch` are copied from the disk's `mirror` at the time of the comparison. */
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
   * According to this Raft log, the secondary replica was in sync when the cluster was recovered, and the
   * owner has not been seen since. An operator may start the guest from it. If the owner's replica has
   * failed, the mark stays until an operator has chosen, even if the owner is seen.
   */
  readonly doubted?: true;
  /**
   * These replicas do not show their recorded generations, and are not used even if they are listed in
   * `in_sync`.
   */
  readonly outdated?: readonly OutdatedReplica[];
  /** Those of the `stale` replicas that are not deleted yet, because no successor is in sync. */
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
