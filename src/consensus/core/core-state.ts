/**
 * The state of one member of the Raft group (Ongaro's thesis, figure 3.1), and the methods that change it.
 * They assert that terms only grow, that there is one vote per term, and that committed entries are never
 * replaced. election.ts, follower.ts and leader.ts decide when to call them.
 *
 * A relay is a learner that forwards entries to other learners. A round is one numbered heartbeat of the
 * leader.
 */

import { InvariantError, invariant } from '../invariant.ts';
import { term_step } from '../log/recover-log.ts';
import type { Configuration, Entry, HardState, MemberId, Role, Silence, SnapshotMeta } from '../types.ts';
import { ConfigHistory } from './config-history.ts';
import { isVoter } from './configuration.ts';
import type { CoreInitial, CoreOptions } from './core-api.ts';
import { ElectionTimer } from './election-timer.ts';
import { EntryLog } from './entry-log.ts';
import { Outbox } from './outbox.ts';
import type { Progress } from './progress.ts';
import type { QuorumRounds } from './quorum-rounds.ts';
import type { Relaying, Relays } from './relay-types.ts';
import { LeaderContact } from './succession.ts';

/** What exists only while this member leads. */
export interface Leadership {
  /**
   * The progress of the members to which the leader sends entries directly. That includes all other voters.
   */
  readonly progress: Map<MemberId, Progress>;
  readonly relays: Relays;
  readonly rounds: QuorumRounds;
  readonly elected_after: Silence;
  heartbeat_elapsed: number;
  learners_heartbeat_at: number;
  /** The tick of the election, or of the last commit or change of the relays since then. */
  changed_at: number;
  uncommitted_bytes: number;
  transfer: { readonly to: MemberId; elapsed: number; told: boolean } | null;
  /**
   * The members to which a leadership transfer was abandoned after they had been told to campaign. They may
   * still do so, and win at once. Each value holds the last round and the last log index when the transfer
   * was abandoned. `heirMayStillWin` in leader.ts uses them to decide whether the member can still win.
   * Entries are kept even after it cannot.
   */
  readonly told: Map<MemberId, { readonly round: number; readonly last_index: number }>;
}

export class CoreState {
  readonly options: CoreOptions;
  readonly id: MemberId;
  readonly log: EntryLog;
  readonly outbox: Outbox;
  readonly timer: ElectionTimer;
  readonly contact: LeaderContact;
  configs: ConfigHistory;
  /** The snapshot that a follower gets if it needs entries that the log no longer has. */
  image: SnapshotMeta;
  role: Role = 'follower';
  leader: MemberId = 0;
  /** Ticks since this core was made. */
  now = 0;
  /**
   * The ticks since this member started, last led, granted a vote or heard from a leader. A forwarded
   * heartbeat counts, but forwarded entries and pre-votes do not.
   */
  silent_ticks = 0;
  /** The answers received in the current campaign. */
  votes = new Map<MemberId, boolean>();
  /**
   * How long this member, and each member that voted for it in its last campaign, had been without a leader.
   * Replies to pre-votes do not report that.
   */
  silences = new Map<MemberId, Silence>();
  leadership: Leadership | null = null;
  /** The learners to which this member forwards entries, or null if it is not a relay. */
  relaying: Relaying | null = null;
  /** The newest round of this term that this member received as a relay or through a relay. */
  relayed_round = 0;
  /** The member that this one last asked for committed entries while it had no leader (seek.ts). */
  sought: MemberId = 0;
  /** The last index of the last batch for the learners of the relay tree (batching.ts). */
  batch_end = 0;
  /**
   * The highest index that a local caller waits for, and the commit index at which the leader was last asked
   * for it.
   */
  readonly awaited = { index: 0, asked_at_commit: -1 };
  /**
   * The members known to have damaged storage, possibly including this one, with the reasons. None is ever
   * removed.
   */
  readonly faulty = new Map<MemberId, string>();
  /** This member persists nothing any more (see `Core.observe`). */
  is_observer = false;
  /**
   * The latest term in which this member may have acknowledged entries. A leader that has an acknowledgement
   * from a later term proves that this member's storage has lost data.
   */
  acknowledged_term: number;
  #term: number;
  #vote: MemberId;
  #commit: number;
  #handed: number;
  #applied: number;

  constructor(options: CoreOptions, initial: CoreInitial) {
    const { hard_state, snapshot, entries } = initial;
    this.options = options;
    this.id = options.id;
    this.log = new EntryLog(snapshot, entries);
    this.configs = new ConfigHistory(snapshot, entries);
    this.image = snapshot;
    this.outbox = new Outbox(hard_state, initial.fault);
    if (initial.fault !== undefined) this.faulty.set(this.id, initial.fault);
    this.timer = new ElectionTimer(options.election_ticks, options.random);
    this.contact = new LeaderContact(options.election_ticks);
    // A snapshot may have been installed before this member stored the snapshot's term. It cannot have voted
    // in that term.
    const behind = snapshot.term > hard_state.term;
    this.#term = behind ? snapshot.term : hard_state.term;
    this.acknowledged_term = this.#term;
    this.#vote = behind ? 0 : hard_state.vote;
    this.#applied = Math.max(initial.applied, snapshot.index);
    this.#handed = this.#applied;
    this.#commit = Math.max(hard_state.commit, this.#applied);
    invariant(this.#commit <= this.log.lastIndex, () => {
      return `log ends at ${this.log.lastIndex}, before what was committed (${hard_state.commit}) or applied (${this.#applied})`;
    });
    invariant(this.#term >= this.log.lastTerm, () => {
      return `term ${this.#term} behind the log's last, ${this.log.lastTerm}`;
    });
    this.configs.forget(this.#commit);
  }

  get term(): number {
    return this.#term;
  }

  get vote(): MemberId {
    return this.#vote;
  }

  get commit(): number {
    return this.#commit;
  }

  get applied(): number {
    return this.#applied;
  }

  get hard_state(): HardState {
    return { term: this.#term, vote: this.#vote, commit: this.#commit };
  }

  get configuration(): Configuration {
    return this.configs.current;
  }

  get adaptive(): boolean {
    return this.options.adaptive?.() === true;
  }

  /** The leader's state. Reading it on any other member throws. */
  get lead(): Leadership {
    if (this.leadership === null)
      throw new InvariantError(`member ${this.id} is ${this.role} and does not lead`);
    return this.leadership;
  }

  /**
   * Whether an entry of the current term is committed (thesis, section 3.6.2; needed for reads and for
   * changes).
   */
  get ownTermCommitted(): boolean {
    return this.log.matches(this.#commit, this.#term);
  }

  /**
   * Whether this member must not vote or campaign, because its damaged storage may have lost entries and its
   * last vote.
   */
  get listensOnly(): boolean {
    return this.faulty.has(this.id);
  }

  /**
   * Whether this member may campaign: it votes in the configuration in effect, or its removal is not
   * committed yet and it may be the only one able to finish that (thesis, section 4.2.2, figure 4.6).
   */
  get promotable(): boolean {
    if (this.listensOnly) return false;
    if (this.is_observer) return false;
    // A forced recovery, which an operator runs after a majority of the voters is lost, raises the term by
    // `term_step`. This member has seen such a term, but its log ends before the recovery. The voters that it
    // lists are therefore obsolete, and may have discarded their old logs.
    if (this.term - this.log.lastTerm >= term_step) return false;
    return isVoter(this.configuration, this.id) || isVoter(this.configs.committed(this.#commit), this.id);
  }

  /** Whether no leader is known, or the leader has sent nothing for an election timeout. */
  get leaderIsLost(): boolean {
    return this.leader === 0 || this.silent_ticks >= this.options.election_ticks;
  }

  enterTerm(term: number): void {
    invariant(term > this.#term, () => `term ${term} entered from term ${this.#term}`);
    this.#term = term;
    this.#vote = 0;
    this.relayed_round = 0;
  }

  voteFor(id: MemberId): void {
    invariant(this.#vote === 0 || this.#vote === id, () => {
      return `vote for ${id} in term ${this.#term}, already given to ${this.#vote}`;
    });
    this.#vote = id;
  }

  /** Raises the commit index to `index`. Returns false, and does nothing, if `index` is already committed. */
  commitTo(index: number): boolean {
    if (index <= this.#commit) return false;
    invariant(index <= this.log.lastIndex, () => {
      return `commit ${index} beyond the last entry ${this.log.lastIndex}: acknowledged entries were lost`;
    });
    this.#commit = index;
    this.configs.forget(index);
    return true;
  }

  /**
   * Drops any entries from `entries[0].index` on, which must be uncommitted, and appends these. Returns
   * whether the configuration in effect changed.
   */
  append(entries: readonly Entry[]): boolean {
    const first = entries[0];
    if (first === undefined) return false;
    invariant(first.index > this.#commit, () => {
      return `entry ${first.index} of term ${first.term} would replace a committed one (commit ${this.#commit})`;
    });
    invariant(entries.at(-1)!.term <= this.#term, () => {
      return `entry of term ${entries.at(-1)!.term} in term ${this.#term}`;
    });
    this.log.append(entries);
    return this.configs.appended(entries);
  }

  /** Returns the committed, locally durable entries that have not yet been returned for applying. */
  takeCommitted(): Entry[] {
    const upto = this.#committable;
    if (upto <= this.#handed) return [];
    const entries = this.log.slice(this.#handed + 1, upto);
    invariant(
      entries.length === upto - this.#handed,
      () => `entries ${this.#handed + 1}..${upto} have a gap`,
    );
    this.#handed = upto;
    return entries;
  }

  hasCommitted(): boolean {
    return this.#committable > this.#handed;
  }

  appliedTo(index: number): void {
    invariant(index <= this.#handed, () => `applied ${index}, handed out only up to ${this.#handed}`);
    this.#applied = Math.max(this.#applied, index);
  }

  /** Resets this state after the log store and the state machine were replaced with the snapshot `meta`. */
  restore(meta: SnapshotMeta): void {
    this.log.restore(meta);
    this.configs = new ConfigHistory(meta, []);
    this.#commit = meta.index;
    this.#handed = meta.index;
    this.#applied = meta.index;
    this.image = meta;
  }

  get #committable(): number {
    return Math.min(this.#commit, this.log.durable);
  }
}
