/** Answers about plans, failures and pools. The web interface uses these types too. */
import type { Failover, NodeEvent } from '../../../config/ha/failovers.ts';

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
  /** null for a step that concerns a node. */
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
  /** Why the job would not start; null if it would. */
  readonly refused: string | null;
  /** A rough estimate; null if there is none. */
  readonly duration_s: number | null;
  /** The opcode that carries the plan out. That of a rolling reboot plans each batch again. */
  readonly op: { readonly OP_ID: string; readonly [parameter: string]: unknown };
}

export interface WhatIf {
  readonly node: string;
  /** Without a quorum nothing fails over, and HA-managed guests pause on the other nodes too. */
  readonly quorum: { readonly survives: boolean; readonly voters: number; readonly voters_left: number };
  /** Why the quorum is lost, if this node alone would not cause that. */
  readonly quorum_reason?: string;
  readonly restarted: readonly {
    readonly name: string;
    readonly to: string;
    readonly warning: string | null;
  }[];
  /**
   * For each target: the seconds since it checked that it can start its guests, or null if it has no current
   * result.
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
  /** `file`, `lvm-vg`, `lvm-thin`, `sharedfile`, `gluster` or `rados`. */
  readonly type: string;
  readonly location: string;
  /** null for a pool that nodes share. */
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
  /** The record in words, oldest first. */
  readonly timeline: readonly TimelineEntry[];
}

export interface BackupTargetRow {
  readonly name: string;
  readonly kind: string;
  readonly location: string;
  /** The node of a local directory. */
  readonly node: string | null;
  /**
   * How many instances have been backed up to it, or tried to be, and for how many the latest attempt failed.
   */
  readonly instances: number;
  readonly failing: number;
  readonly last_success: number | null;
}

export interface StorageReport {
  readonly pools: readonly StoragePoolRow[];
  readonly backup_targets: readonly BackupTargetRow[];
}
