/** The options, dependencies and limits of a Raft replica. */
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
   * Whether to use adaptive timing. An unreachable leader is then replaced early, the learners of a quiet
   * group get fewer heartbeats, and votes report how long the voter has been without a leader. It may be true
   * only while every member's version supports it.
   */
  readonly adaptive?: () => boolean;
  /**
   * Multiplies the time for which an unresponsive or lagging learner keeps its place in the relay tree, in
   * which learners forward entries to other learners. The default is 1.
   */
  readonly relayTimeoutFactor?: () => number;
}

export interface ReplicaLimits {
  /** This limit and the next three are described in `CoreOptions`. */
  readonly max_append_bytes: number;
  readonly max_inflight: number;
  readonly max_inflight_bytes: number;
  readonly max_uncommitted_bytes: number;
  /** A leader steps down if a write to its disk takes longer than this. */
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
  /** Stores a snapshot while it is being received. By default it is kept in memory. */
  readonly spool?: SnapshotSpool;
  /**
   * Called when a message proves that the log has lost acknowledged entries. It must call `markFaulty` at
   * once. Without this callback, such a loss is a broken invariant.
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
  // Appends wait during a compaction, so a burst of entries must not cause many compactions. If the caller
  // sets `every_entries`, no minimum interval applies by default.
  const min_interval_ms = given.compaction?.every_entries === undefined ? 1000 : 0;
  return {
    ...default_limits,
    ...given,
    compaction: { ...compactor_limits, min_interval_ms, ...given.compaction },
    transfer: { ...transfer_limits, ...given.transfer },
  };
}
