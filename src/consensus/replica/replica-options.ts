/**
 * What a replica is made of, and the limits it keeps.
 */
import type { Timing } from '../api.ts';
import { relay_limits } from '../core/relay-plan.ts';
import type { RelayLimits } from '../core/relay-types.ts';
import type { DiskLogStore } from '../log/log-store.ts';
import { type CompactorLimits, compactor_limits } from '../snapshot/compactor.ts';
import { type TransferLimits, transfer_limits } from '../snapshot/snapshot-transfer.ts';
import type { LogStore, MemberId, ReplicaEnv, SnapshotSpool, StateMachine, Transport } from '../types.ts';
import { proposal_limits } from './waiting-proposals.ts';

export interface ReplicaOptions {
  readonly id: MemberId;
  readonly timing: Timing;
  readonly limits?: Partial<ReplicaLimits>;
  /**
   * Whether to use adaptive timing: an unreachable leader is replaced early, learners of a quiet group get
   * fewer heartbeats, and votes report the voter's silence. It may be true only while every member's version
   * supports it.
   */
  readonly adaptive?: () => boolean;
  /**
   * Multiplies the time for which a silent or lagging learner keeps its place in the relay tree. The default
   * is 1.
   */
  readonly relayTimeoutFactor?: () => number;
}

export interface ReplicaLimits {
  /** These four: see CoreOptions. */
  readonly max_append_bytes: number;
  readonly max_inflight: number;
  readonly max_inflight_bytes: number;
  readonly max_uncommitted_bytes: number;
  /** A leader whose disk takes longer than this for a write gives up the lead. */
  readonly slow_append_ms: number;
  readonly relays: RelayLimits;
  readonly compaction: Partial<CompactorLimits>;
  readonly transfer: Partial<TransferLimits>;
}

export interface ReplicaDeps {
  readonly log: LogStore & Partial<Pick<DiskLogStore, 'underPressure'>>;
  readonly machine: StateMachine;
  readonly transport: Transport;
  readonly env: ReplicaEnv;
  /** Where a snapshot waits while it arrives; absent: in memory. */
  readonly spool?: SnapshotSpool;
  /**
   * Is told when a message proves that the log has lost acknowledged entries, and must call `markFaulty` at
   * once. Without it, such a loss is a broken invariant.
   */
  readonly onLoss?: (proof: string) => void;
}

const default_limits: ReplicaLimits = {
  max_append_bytes: 256 * 1024,
  max_inflight: 64,
  max_inflight_bytes: 8 * 1024 * 1024,
  max_uncommitted_bytes: proposal_limits.bytes,
  slow_append_ms: 5000,
  relays: relay_limits,
  compaction: {},
  transfer: {},
};

/** The limits in force: what was given, and the defaults for the rest. */
export function limitsOf(given: Partial<ReplicaLimits> = {}): Omit<
  ReplicaLimits,
  'compaction' | 'transfer'
> & {
  readonly compaction: CompactorLimits;
  readonly transfer: TransferLimits;
} {
  // Appends wait during a compaction, so a burst must not cause many. A caller's own number of entries is
  // kept exactly.
  const min_interval_ms = given.compaction?.every_entries === undefined ? 1000 : 0;
  return {
    ...default_limits,
    ...given,
    compaction: { ...compactor_limits, min_interval_ms, ...given.compaction },
    transfer: { ...transfer_limits, ...given.transfer },
  };
}
