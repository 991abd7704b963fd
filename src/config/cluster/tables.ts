/** The cluster and its counters as the state holds them. */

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

/** The last `cluster recover`, and the nodes that have not been seen since. */
export interface Recovery {
  readonly generation: number;
  readonly time: number;
  /**
   * The uuid of the node that was recovered. The other nodes join the generation when they are first seen in
   * it.
   */
  readonly node: string;
  /** By uuid. `word`: an operator has confirmed that the node is powered off. */
  readonly unseen: readonly { readonly node: string; readonly word: boolean }[];
}

export interface Meta {
  readonly next_member: number;
  readonly next_job: number;
  /** Absent in a cluster that was never recovered. */
  readonly recovery?: Recovery;
  /** New jobs are refused. */
  readonly queue_drained?: true;
  /** Absent while high availability is armed. */
  readonly disarmed?: Disarmed;
  /**
   * Set while planned shutdowns end the quorum: the `disarmed` of the hosts that stay up. It is never reused.
   */
  readonly shutdown_disarm?: string;
  readonly cold_start?: ColdStart;
}

/** What guests still wait for after the whole cluster was down. */
export interface ColdStart {
  /** The sites that have not answered yet. */
  readonly sites: readonly string[];
  /** Guests with a lower priority wait. */
  readonly priority: number | null;
}

/** For a limited time, nothing is paused, killed, fenced or failed over. */
export interface Disarmed {
  /** It is never reused. */
  readonly id: string;
  readonly time: number;
  readonly for_s: number;
}
