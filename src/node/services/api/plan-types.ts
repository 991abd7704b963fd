/** The types of API answers about plans, node failures and storage pools. The web interface uses them too. */

import type { Failover, NodeEvent } from '../../../config/ha/failovers.ts';
import type { Pool } from '../../../config/storage/pools.ts';

export type StepKind =
  | 'migrate'
  | 'failover'
  | 'reassign'
  | 'copy'
  | 'replace-secondary'
  | 'stop'
  | 'start'
  | 'drain'
  | 'undrain'
  | 'reboot';

export interface PlanStep {
  /** `failover` restarts a running guest on another node. `reassign` moves a stopped instance. */
  readonly kind: StepKind;
  /** The name of the instance, or null for a step that concerns a node. */
  readonly instance: string | null;
  /** The node that the step concerns, or that the instance leaves. */
  readonly node: string;
  readonly to: string | null;
  /** The batch of a rolling reboot, from 1. Other plans have a single batch. */
  readonly batch: number;
  readonly note: string | null;
}

export interface Plan {
  readonly steps: readonly PlanStep[];
  /** Instances that cannot be moved. */
  readonly stuck: readonly {
    readonly instance: string;
    readonly reason: string;
    /** It is stuck only because the request does not say what to do with local disks. */
    readonly needs_local_disks?: boolean;
  }[];
  readonly warnings: readonly string[];
  /** Why the job would not start, or null if it would. */
  readonly refused: string | null;
  /** A rough estimate of the duration, or null if there is none. */
  readonly duration_s: number | null;
  /**
   * The opcode that carries out the plan. The opcode of a rolling reboot plans each batch again when it runs.
   */
  readonly op: { readonly OP_ID: string; readonly [parameter: string]: unknown };
}

export interface WhatIf {
  readonly node: string;
  /** Without a quorum nothing fails over, and HA-managed guests pause on the other nodes too. */
  readonly quorum: { readonly survives: boolean; readonly voters: number; readonly voters_left: number };
  /** Why the quorum is lost, if this node's failure alone would not cause that. */
  readonly quorum_reason?: string;
  readonly restarted: readonly {
    readonly name: string;
    readonly to: string;
    readonly warning: string | null;
  }[];
  /**
   * For each target node, the seconds since it checked that it can start its guests, or null if it has no
   * current result.
   */
  readonly checks?: readonly { readonly node: string; readonly age_s: number | null }[];
  readonly stay_down: readonly { readonly name: string; readonly reason: string }[];
  /** Instances of the node that are not meant to run. */
  readonly stopped: readonly string[];
  /** Instances of other nodes that have their secondary replica on the node. */
  readonly lose_replica: readonly string[];
  /** Guests on other nodes that would stop working because the quorum is lost. Absent if there are none. */
  readonly stalled?: readonly { readonly name: string; readonly reason: string }[];
}

export interface StoragePoolRow {
  /** These three fields are null for a Gluster volume, which cannot be chosen as a pool. */
  readonly name: string | null;
  readonly kind: Pool['kind'] | null;
  readonly origin: Pool['origin'] | null;
  /** The names of its nodes, if a named pool is only on some. */
  readonly nodes?: readonly string[];
  /** `file`, `lvm-vg`, `lvm-thin`, `sharedfile`, `gluster` or `rados`. */
  readonly type: string;
  readonly location: string;
  /** The node that has the pool, or null if the pool is shared. */
  readonly node: string | null;
  /** The sizes are null if no node has reported them. */
  readonly total_mib: number | null;
  readonly free_mib: number | null;
  readonly problem: string | null;
}

export interface TimelineEntry {
  readonly time: number;
  readonly kind: 'heartbeat' | NodeEvent['kind'] | 'evidence' | 'restarted' | 'failed';
  readonly title: string;
  readonly detail: string | null;
  readonly job: number | null;
}

export interface FailoverReport extends Failover {
  /** The failover as a list of readable events, oldest first. */
  readonly timeline: readonly TimelineEntry[];
}

export interface BackupTargetRow {
  readonly name: string;
  readonly kind: string;
  readonly location: string;
  /** The node that has the directory if the target is local, and otherwise null. */
  readonly node: string | null;
  /**
   * `instances` counts the instances for which a backup to this backup target was attempted. `failing` counts
   * those whose latest attempt failed.
   */
  readonly instances: number;
  readonly failing: number;
  readonly last_success: number | null;
}

export interface StorageReport {
  readonly pools: readonly StoragePoolRow[];
  readonly backup_targets: readonly BackupTargetRow[];
}
