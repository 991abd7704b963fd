/**
 * The interface of the pure Raft core, which has no clock, I/O or randomness of its own. The caller feeds it
 * ticks and messages. It returns {@link Ready} objects, which list what the caller must persist, send and
 * apply.
 */

import type {
  CoreStatus,
  Entry,
  HardState,
  MemberChange,
  MemberId,
  MemberProgress,
  Message,
  Ready,
  Silence,
  SnapshotMeta,
} from '../types.ts';
import type { RelayLimits } from './relay-types.ts';

export interface CoreOptions {
  readonly id: MemberId;
  readonly election_ticks: number;
  readonly heartbeat_ticks: number;
  /** Payload bytes of one append message at most (an entry that is larger travels alone). */
  readonly max_append_bytes: number;
  /** No more entries are sent to a member once this many appends or bytes are in flight to it. */
  readonly max_inflight: number;
  readonly max_inflight_bytes: number;
  /**
   * Uncommitted payload bytes that the leader accepts before it answers `busy`. A larger proposal passes if
   * none wait.
   */
  readonly max_uncommitted_bytes: number;
  /**
   * When learners start to relay the leader's entries to other learners, and to how many. The default is
   * `relay_limits` in relay-plan.ts.
   */
  readonly relays?: RelayLimits;
  /**
   * If true, a new commit index that no other message carries waits for {@link Core.tellCommit}. By default
   * it is sent at once.
   */
  readonly defer_commit?: boolean;
  /**
   * Whether to use adaptive timing, in which voters notice late heartbeats early and learners get fewer
   * heartbeats. All members of the group must support it. See `ReplicaOptions.adaptive`.
   */
  readonly adaptive?: () => boolean;
  /**
   * The factor that lengthens the timeouts for learners that get their entries from another learner. See
   * `ReplicaOptions.relayTimeoutFactor`.
   */
  readonly relayTimeoutFactor?: (() => number) | undefined;
  /** Returns a random number that is uniformly distributed in [0, 1). */
  readonly random: () => number;
}

export interface CoreInitial {
  readonly hard_state: HardState;
  readonly snapshot: SnapshotMeta;
  readonly entries: readonly Entry[];
  /**
   * The index up to which the state machine is durable, which is at least `snapshot.index`. These entries are
   * not returned for applying again.
   */
  readonly applied: number;
  /**
   * Describes the damage if this member's storage is unreliable. The member then receives entries, but never
   * votes.
   */
  readonly fault?: string;
}

export type ProposeResult =
  | { readonly ok: true; readonly first_index: number; readonly term: number }
  | {
      readonly ok: false;
      readonly reason: 'not-leader' | 'busy' | 'transferring' | 'refused';
      readonly detail: string;
    };

export interface Core {
  tick(): void;
  /**
   * Returns how many ticks the caller may sleep, which is at least 1. On waking, the caller must deliver the
   * ticks that are due before any other input.
   */
  idleTicks(): number;
  /**
   * Returns the leader's ID if timing is adaptive, this member is a voter and the leader's heartbeat is late.
   * Otherwise it returns 0.
   */
  lateLeader(): MemberId;
  /**
   * Reports that the leader's host does not answer. This member forgets the leader, and starts a pre-vote in
   * `delay_ticks`.
   */
  leaderUnreachable(delay_ticks: number): void;
  /**
   * Only on a leader: returns how long its voters had been without contact to an earlier leader when they
   * elected it.
   */
  electedAfter(): Silence;
  step(message: Message): void;
  /**
   * Returns a description of the loss if the message proves that this member has lost entries that it
   * acknowledged, and otherwise null. Such a message breaks an invariant in {@link step}, unless
   * {@link markFaulty} is called first.
   */
  provenLoss(message: Message): string | null;
  /**
   * From now on, this member does not lead, vote or count towards a quorum. The caller must record that
   * durably.
   */
  markFaulty(reason: string): void;
  /**
   * Gives up leading and campaigning for good, and asks other members for committed entries. The caller
   * repeats this on every tick, and from now on sends no message but `seek`.
   */
  observe(): void;
  propose(payloads: readonly Uint8Array[]): ProposeResult;
  /**
   * Proposes a membership change, by joint consensus if necessary. It is refused while another change is not
   * yet applied, and before an entry of the leader's term is committed.
   */
  proposeChange(changes: readonly MemberChange[]): ProposeResult;
  /**
   * Requests a linearizable read, which a majority must confirm in a heartbeat round that begins after this
   * call. Returns false if this member is not the leader, has committed no entry of its term, or has too many
   * waiting reads.
   */
  requestRead(context: number): boolean;
  /**
   * Reports that the connection to member `id` has closed. If `id` is the leader, this member forgets it and
   * starts a pre-vote after `delay_ticks` (at once if 0).
   */
  leaderLost(id: MemberId, delay_ticks: number): void;
  /**
   * Reports that the connection to a peer has come up or gone down. When it comes up, a leader sends an
   * append at once to learn where the peer's log ends.
   */
  peer(id: MemberId, up: boolean): void;
  /**
   * Notes that a local caller waits for this entry, which this member may not have yet. A learner that gets
   * its entries in delayed batches (batching.ts) then asks the leader for the committed entries that it
   * lacks.
   */
  awaitIndex(index: number): void;
  /** If this member has no leader, it asks the member `id` once for the committed entries that it lacks. */
  seekFrom(id: MemberId): void;
  /**
   * On a leader, returns the commit index if a member has entries that it was not told are committed.
   * Otherwise it returns 0.
   */
  untoldCommit(): number;
  /**
   * On a leader, sends the current commit index to the members that have not been sent one of at least
   * `upto`.
   */
  tellCommit(upto: number): void;
  transfer(to: MemberId): ProposeResult;
  stepDown(): void;
  /** Tells a leader whether the member `to` has accepted all chunks of a snapshot. */
  snapshotSent(to: MemberId, ok: boolean): void;
  /**
   * On a follower, commits up to a received snapshot if the log already has the snapshot's last entry. If it
   * returns true, the caller must keep the log store, because later entries may have been acknowledged.
   * Otherwise the caller replaces the store with the snapshot and calls {@link installed}.
   */
  fastForward(meta: SnapshotMeta): boolean;
  /**
   * Tells a follower that its log store and state machine now hold a snapshot. It is ignored if that index is
   * already committed.
   */
  installed(meta: SnapshotMeta): void;
  /** Returns the pending work, or null if there is none. No work is returned twice. */
  ready(): Ready | null;
  /**
   * Reports that the writes of all Readys up to `seq` are durable. The core may be used while writes are
   * pending.
   */
  synced(seq: number): void;
  /** The state machine has applied everything up to `index`. */
  applied(index: number): void;
  /**
   * Reports that the state up to `meta` is saved durably, so entries up to `meta.index - keep` may leave
   * memory.
   */
  compacted(meta: SnapshotMeta, keep: number): void;
  /**
   * Returns the ticks since the start of the last heartbeat round that a majority answered, or 0 if this
   * member does not lead. The result exceeds any timeout if there is no such round, or if the target of a
   * transfer may have been elected.
   */
  quorumAgeTicks(): number;
  status(): CoreStatus;
  /**
   * Returns how far each member's log matches, sorted by member number, or nothing on a non-leader. Its cost
   * grows with the group.
   */
  progress(): readonly MemberProgress[];
}
