/**
 * The public interface of a Raft replica, and the errors that it reports. A member is one node of the Raft
 * group. Adaptive timing is a mode that all members must support, in which voters detect an unreachable
 * leader before the election timeout.
 */
import type { Configuration, CoreStatus, MemberChange, MemberId, MemberProgress, Role } from './types.ts';

/** Timing, in ticks and milliseconds. Derivations in docs/internals/consensus.md. */
export interface Timing {
  readonly tick_ms: number;
  /**
   * A follower starts a pre-vote if it has had no message from a leader for a random time between this many
   * ticks and twice as many.
   */
  readonly election_ticks: number;
  readonly heartbeat_ticks: number;
}

/**
 * An election starts after 2 s to 4 s without a message from the leader. Heartbeats are sent every 0.4 s, so
 * five fit into the shortest election timeout. A closed connection is noticed at once, without any timeout.
 */
export const default_timing: Timing = { tick_ms: 50, election_ticks: 40, heartbeat_ticks: 8 };

/**
 * A failed request to the replica. If `outcome` is `not-proposed`, nothing happened, and the request can be
 * sent to the leader. If it is `unknown`, the entry may still be committed, so the caller must check that
 * before retrying.
 */
export class ConsensusError extends Error {
  readonly code: 'not-leader' | 'lost' | 'timeout' | 'closed' | 'busy' | 'config-refused';
  readonly outcome: 'not-proposed' | 'unknown';
  readonly leader: MemberId;
  constructor(
    code: ConsensusError['code'],
    message: string,
    outcome: ConsensusError['outcome'],
    leader: MemberId = 0,
  ) {
    super(message);
    this.name = 'ConsensusError';
    this.code = code;
    this.outcome = outcome;
    this.leader = leader;
  }
}

/**
 * What a leader knows about when earlier leaders were last in contact with a majority. The times are on the
 * `now_ms` clock.
 */
export interface Predecessors {
  /**
   * No successful heartbeat round of an earlier leader began after this time. Without adaptive timing, it is
   * the time of the election.
   */
  readonly quorum_at_ms: number;
  /**
   * Until this time, an earlier leader that became unreachable may still believe that it leads, because of
   * its last heartbeat round. It is 0 if that time has passed, if the leader handed over or its connections
   * closed, and without adaptive timing.
   */
  readonly rely_until_ms: number;
}

export interface ReplicaStatus extends CoreStatus {
  /** The leader has committed and applied an entry of its own term: it may take up a leader's duties. */
  readonly established: boolean;
  /**
   * Only on a leader: when the last heartbeat round that a majority answered *began*, on the `now_ms` clock.
   * This is not a lease. Voters whose connections to the leader have closed elect another leader within a few
   * ticks, and this leader may not notice that. It can then commit nothing.
   */
  readonly quorum_at_ms: number;
  /** It is set only on a leader. */
  readonly predecessors?: Predecessors;
}

export interface ReplicaEvents {
  /** Role, leader, term or `established` changed. */
  readonly role: (status: { role: Role; leader: MemberId; term: number; established: boolean }) => void;
  readonly applied: (index: number) => void;
  readonly configuration: (configuration: Configuration) => void;
}

export interface ReplicaApi {
  /**
   * Leader only: replicates, applies, and resolves with the apply result.
   * Rejects with {@link ConsensusError}; bounded: at most 4,096 proposals or 16 MiB wait at a time (`busy`).
   */
  propose(data: Uint8Array): Promise<{ index: number; result: unknown }>;
  /**
   * Leader only: an index such that a read at or after it is linearizable, confirmed by a quorum round that
   * *began after this call* (thesis, section 6.4). `term` is the leader's at the time. Rounds are shared by
   * all who wait.
   */
  readIndex(): Promise<{ index: number; term: number }>;
  /** Resolves once `index` is applied here; rejects with code `timeout`. */
  waitApplied(index: number, timeout_ms: number): Promise<void>;
  /**
   * Reports that `peer` can reach a leader that this member cannot. This member asks the peer for committed
   * entries at once. For `duration_ms`, it asks again on every tick while a `waitApplied` call is pending.
   */
  seekThrough(peer: MemberId, duration_ms: number): void;
  changeMembers(changes: readonly MemberChange[]): Promise<void>;
  /**
   * Transfers leadership to `to`, or by default to the most up-to-date voter. Resolves when this member is no
   * longer the leader.
   */
  transferLeadership(to?: MemberId): Promise<void>;
  /** Only on a leader: gives up leadership at once, such as for a slow disk or a stalled event loop. */
  stepDown(reason: string): void;
  /**
   * Reports that this member has lost data that it had made durable. It then no longer leads, votes or counts
   * towards a quorum. The caller must ensure that `setLogAside` is called before the Raft log is opened
   * again.
   */
  markFaulty(reason: string): void;
  /**
   * Makes this member an observer until it is closed, so that its storage may stop persisting anything. An
   * observer still fetches and applies committed entries, but sends no vote and no acknowledgement. To the
   * others it is a member that has crashed. Returns false if it is faulty, and so cannot fetch entries.
   */
  becomeObserver(): boolean;
  status(): ReplicaStatus;
  /**
   * On a leader, returns how far each member's log matches, sorted by member number. Elsewhere it returns
   * nothing. Its cost grows with the number of members.
   */
  progress(): readonly MemberProgress[];
  on<K extends keyof ReplicaEvents>(event: K, handler: ReplicaEvents[K]): () => void;
  /** Stops the replica, which answers nothing afterwards. It waits for the writes in progress. */
  close(): Promise<void>;
}
