/** Disks as the state holds them. */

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
 * Its key is the UUID of the disk. It changes too often to be a part of the disk, which has a serial number.
 */
export interface ReplicaGenerations {
  readonly disk: string;
  readonly replicas: readonly ReplicaGeneration[];
  /** Nothing is written in this epoch of the disk, and both replicas have every flushed write. */
  readonly unwritten_in?: number;
  readonly last_fault?: OutdatedReplica & { readonly time: number };
}

export type ComparisonOutcome = Infer<typeof schemas.comparisonOutcome>;

/** The last comparison of a disk's replicas. Its key is the UUID of the disk. */
export interface ReplicaComparison {
  readonly disk: string;
  /** These two are those of the disk's mirror at the time. */
  readonly since: number;
  readonly epoch: number;
  /** Null if no attempt has had a result. */
  readonly time: number | null;
  readonly differs_at: number | null;
  /** Why the last attempt had no result. */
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
  /** It had every acknowledged write at that time. */
  readonly in_sync: boolean;
}

export interface Disk extends Infer<typeof schemas.newDisk>, Stamps {
  /** Set while no instance has it. */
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
