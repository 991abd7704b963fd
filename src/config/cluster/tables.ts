/**
 * Declares the tables of the replicated state that hold the cluster object and its bookkeeping data (`meta`).
 */

import type * as is from '../field-schemas.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './cluster-schemas.ts';

export const cluster_tables = {
  cluster: table<Cluster>({ level: 1 }),
  meta: table<Meta>({ level: 1 }),
};

export type Stamps = Pick<Cluster, 'serial_no' | 'ctime' | 'mtime'>;

/** cluster-parameters.ts describes most of its fields. */
export interface Cluster extends Infer<typeof schemas.cluster> {}
/** ha-parameters.ts describes its fields. */
export interface HaParams extends Infer<typeof schemas.haParams> {}
export interface Balancing extends Infer<typeof schemas.balancing> {}
export type HostShutdown = NonNullable<HaParams['host_shutdown']>;
export type Admission = NonNullable<Cluster['admission']>;
export type StaticState = Pick<Cluster, keyof typeof is.static_state>;

/**
 * The last `cluster recover`, which restarts the cluster from one node after the quorum was lost, and the
 * nodes that have not been seen since.
 */
export interface Recovery {
  readonly generation: number;
  readonly time: number;
  /**
   * The UUID of the node on which the cluster was recovered. The other nodes rejoin the recovered cluster
   * when they are first seen again.
   */
  readonly node: string;
  /**
   * The nodes that have not been seen since the recovery, by UUID. `word` is true if an operator has
   * confirmed that the node is powered off.
   */
  readonly unseen: readonly { readonly node: string; readonly word: boolean }[];
}

export interface Meta {
  readonly next_member: number;
  readonly next_job: number;
  /** Absent in a cluster that was never recovered. */
  readonly recovery?: Recovery;
  /** Set while the job queue is drained, which means that new jobs are refused. */
  readonly queue_drained?: true;
  /** Set while an operator has suspended high availability. */
  readonly disarmed?: Disarmed;
  /**
   * Set while planned host shutdowns leave the cluster without a quorum. It is a unique ID, which the nodes
   * that stay up store in their field `disarmed` to suspend HA.
   */
  readonly shutdown_disarm?: string;
  readonly cold_start?: ColdStart;
}

/** What guests still wait for after the whole cluster was down. */
export interface ColdStart {
  /**
   * The other clusters with which this one replicates instances, and which have not yet said whether they
   * have taken over any of those instances.
   */
  readonly sites: readonly string[];
  /**
   * Guests with a lower priority than this are not started automatically yet. Null if no guest waits for that
   * reason.
   */
  readonly priority: number | null;
}

/** A limited period in which HA is suspended: nothing is paused, killed, fenced or failed over. */
export interface Disarmed {
  /** A unique ID of this period, which is never reused. */
  readonly id: string;
  readonly time: number;
  readonly for_s: number;
}
