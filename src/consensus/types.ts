/**
 * The types that the Raft core, the log store, the replica and their users share. This file has no code. The
 * terms follow Ongaro's thesis, "Consensus: Bridging Theory and Practice" (2014).
 *
 * A member is one node of the Raft group. The image is the state machine's state as saved on disk. A round is
 * one numbered heartbeat of the leader, and a quorum round is one that a majority answered. A relay is a
 * learner that forwards ("feeds") entries to other learners.
 */

/** A member's number: a positive integer given once and never used again. 0 means "nobody". */
export type MemberId = number;

/** `empty` is a leader's first entry of its term, `config` carries an encoded {@link Configuration}. */
export type EntryKind = 'empty' | 'command' | 'config';

export interface Entry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  readonly data: Uint8Array;
}

/** What must be durable before a message that depends on it leaves (thesis, figure 3.1). */
export interface HardState {
  readonly term: number;
  /** Whom this member voted for in `term`; 0 if nobody. */
  readonly vote: MemberId;
  /** The commit index. It is only a hint, and may lag behind what is really committed. */
  readonly commit: number;
}

/**
 * The members of the Raft group and their roles. A joint configuration has a non-empty `voters_outgoing`
 * (thesis, section 4.3). All lists are sorted.
 */
export interface Configuration {
  readonly voters: readonly MemberId[];
  readonly voters_outgoing: readonly MemberId[];
  readonly learners: readonly MemberId[];
  /** Voters of the outgoing half that become learners when the joint configuration is left. */
  readonly learners_next: readonly MemberId[];
  /** The leader leaves the joint configuration by itself once it is committed. */
  readonly auto_leave: boolean;
}

export type MemberChange =
  | { readonly type: 'add-voter'; readonly id: MemberId }
  | { readonly type: 'add-learner'; readonly id: MemberId }
  | { readonly type: 'remove'; readonly id: MemberId };

/** What a snapshot stands for: the state after applying every entry up to and including `index`. */
export interface SnapshotMeta {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

interface Envelope {
  readonly from: MemberId;
  readonly to: MemberId;
  readonly term: number;
  /**
   * A description of the damage, which a member with damaged storage adds to every message. At most 200
   * characters are kept. Such a message never counts towards a commit, the confirmation of a read, the
   * leader's check-quorum or an election.
   */
  readonly faulty?: string;
}

/**
 * Describes damage that was found in a member's storage (Alagappan et al., FAST 2018). Such a member may have
 * lost entries that it had acknowledged. It still receives and applies entries, but neither votes nor counts
 * towards a quorum until it is removed and added under a new number.
 */
export interface StorageFault {
  /** The name of the damaged file, or the text `state image` if the state machine's image is damaged. */
  readonly file: string;
  /** The byte offset of the damage, or 0 if the whole file is affected. */
  readonly offset: number;
  /** The first log index that may be affected, or 0 if it is unknown. */
  readonly index: number;
  /**
   * The last index of the longest prefix of the log that passed every check. Those entries are in the files
   * that were set aside.
   */
  readonly good_to: number;
  /**
   * The term and the vote, if an intact copy was found that nothing newer contradicts. It is kept for the
   * report; the member never votes again.
   */
  readonly hard_state: HardState | null;
  readonly reason: string;
}

/** A learner and the subtree of learners to which it must relay entries (docs/internals/consensus.md). */
export interface RelayBranch {
  readonly id: MemberId;
  readonly below: readonly RelayBranch[];
}

/**
 * The progress of a learner below a relay: the index up to which its log is durable, and the last heartbeat
 * round that it answered.
 */
export interface RelayReport {
  readonly id: MemberId;
  readonly match: number;
  readonly round: number;
}

/**
 * How long a voter has been without contact to a leader, and how long earlier leaders may still believe that
 * they lead.
 */
export interface Silence {
  /** The voter has had no message from any leader for at least this many ticks. */
  readonly ticks: number;
  /** A leader that became unreachable may believe that it still leads for at most this many more ticks. */
  readonly wait_ticks: number;
}

export type Message =
  | (Envelope & {
      readonly type: 'vote';
      /** A pre-vote asks without raising anybody's term (thesis, section 9.6). */
      readonly pre: boolean;
      readonly last_index: number;
      readonly last_term: number;
      /**
       * Set for a leadership transfer. Voters then grant their vote even if they have a live leader (thesis,
       * section 4.2.3).
       */
      readonly transfer: boolean;
      /**
       * Asks for the voter's {@link Silence}. Older releases cannot read the question or the answer, so it is
       * sent only if all members support it (`ReplicaOptions.adaptive`).
       */
      readonly asks_silence?: true;
    })
  | (Envelope & {
      readonly type: 'vote-reply';
      readonly pre: boolean;
      readonly granted: boolean;
      readonly silence?: Silence;
    })
  | (Envelope & {
      readonly type: 'append';
      readonly prev_index: number;
      readonly prev_term: number;
      readonly entries: readonly Entry[];
      readonly commit: number;
      /**
       * Set if the sender is not the leader, but forwards entries on its behalf. All entries are then
       * committed, and the reply goes to the sender.
       */
      readonly relayed?: true;
    })
  | (Envelope & {
      readonly type: 'append-reply';
      readonly ok: boolean;
      /** If `ok`, the last index that is known to match. Otherwise the rejected `prev_index`. */
      readonly index: number;
      /**
       * If not `ok`, the position at which the follower's log may agree with the leader's (fast back-off,
       * thesis section 3.5).
       */
      readonly hint_index: number;
      readonly hint_term: number;
    })
  | (Envelope & {
      readonly type: 'heartbeat';
      readonly commit: number;
      readonly round: number;
      /**
       * Set if the receiver is a relay or is fed by one. It names the leader, and the learners to which the
       * receiver must forward entries.
       */
      readonly relay?: { readonly leader: MemberId; readonly below: readonly RelayBranch[] };
    })
  | (Envelope & {
      readonly type: 'heartbeat-reply';
      readonly round: number;
      /** Set by a relay. It has the last known progress of the learners below that relay. */
      readonly reports?: readonly RelayReport[];
    })
  /** The leader's log no longer reaches back far enough: the replica must send this snapshot in chunks. */
  | (Envelope & { readonly type: 'snapshot'; readonly meta: SnapshotMeta })
  | (Envelope & { readonly type: 'timeout-now' })
  /**
   * The sender lacks entries, usually because it cannot reach the leader. A member that has them may reply
   * with the entries committed after `commit`.
   */
  | (Envelope & { readonly type: 'seek'; readonly commit: number });

/**
 * A batch of work that the core needs done. The caller carries it out in order, and then reports back to the
 * core.
 */
export interface Ready {
  /** A sequence number. Pass it to `synced(seq)` when this batch's writes are durable. */
  readonly seq: number;
  /**
   * The hard state to persist together with `entries` in one synced write, or null if there is nothing to
   * write.
   */
  readonly hard_state: HardState | null;
  /** Append to the log store, first dropping everything from `entries[0].index` on. */
  readonly entries: readonly Entry[];
  /** Messages that may be sent at once. */
  readonly messages: readonly Message[];
  /**
   * Messages that may be sent only when `hard_state` and `entries` of this and all earlier Readys are
   * durable.
   */
  readonly messages_after_sync: readonly Message[];
  /** Newly committed *and locally durable*: apply in order. */
  readonly committed: readonly Entry[];
  /** Reads whose quorum round is over: they may be answered once `index` is applied. */
  readonly reads: readonly { readonly context: number; readonly index: number }[];
  /** Reads that will never be answered here (leadership lost). */
  readonly reads_failed: readonly number[];
}

export interface CoreStatus {
  readonly id: MemberId;
  readonly role: Role;
  readonly term: number;
  /** The leader's member number, or 0 if it is unknown. */
  readonly leader: MemberId;
  readonly commit: number;
  readonly applied: number;
  readonly last_index: number;
  readonly configuration: Configuration;
  /**
   * The members, this one included, that are known here to have damaged storage, and why: they neither vote
   * nor count.
   */
  readonly faulty: readonly { readonly id: MemberId; readonly reason: string }[];
}

/** What a leader knows of one member. */
export interface MemberProgress {
  readonly id: MemberId;
  readonly match: number;
  readonly state: 'probe' | 'replicate' | 'snapshot';
  readonly learner: boolean;
  /** Whether the member has answered within an election timeout, and is not faulty. */
  readonly active: boolean;
  /** Whether the member's storage is damaged. Its `match` then never counts towards a commit. */
  readonly faulty: boolean;
  /**
   * The relay that feeds this member, or undefined if the leader does. With a relay, `match` is the value
   * that was reported a few heartbeats ago.
   */
  readonly via?: MemberId;
}

/** Durable log. Implementations sync before resolving; a rejected promise is fatal for the replica. */
export interface LogStore {
  /** What was found on disk when the store was opened. */
  readonly initial: {
    readonly hard_state: HardState;
    /** The snapshot boundary: entries up to here are only in the state machine's image. */
    readonly snapshot: SnapshotMeta;
    readonly entries: readonly Entry[];
    /**
     * Set if this log has replaced a damaged one. The member must then neither vote nor count towards a
     * quorum.
     */
    readonly fault?: StorageFault;
  };
  /**
   * Appends in one synced write; drops everything from `entries[0].index` on first. Calls may overlap: one
   * sync serves all that wait.
   */
  append(hard_state: HardState | null, entries: readonly Entry[]): Promise<void>;
  /**
   * Drops the entries up to `meta.index`, which a durable image covers. It keeps the last `keep_entries` of
   * them, if they exist.
   */
  compact(meta: SnapshotMeta, keep_entries: number): Promise<void>;
  /** An installed snapshot replaces the whole log. */
  reset(meta: SnapshotMeta, hard_state: HardState): Promise<void>;
  close(): Promise<void>;
}

/**
 * The replicated state machine, as the replica sees it. `apply` is called in index order, and never twice for
 * the same index within one process.
 */
export interface StateMachine {
  /**
   * The highest index contained in the durable image when it was opened, with the term and configuration as
   * of it.
   */
  readonly durable: SnapshotMeta;
  /**
   * Applies committed entries; returns one result per entry (undefined for `empty` and `config`). Must not
   * fail: a bad command has a result that says so.
   */
  apply(entries: readonly Entry[]): readonly unknown[];
  /** Called after `apply` for `config` entries too, so that the image can carry the configuration. */
  configuration(index: number, configuration: Configuration): void;
  /** Makes everything applied so far durable; resolves to what is durable. */
  flush(): Promise<SnapshotMeta>;
  /**
   * A consistent copy of the state as of now, in chunks of at most `chunk_bytes`. Cheap to begin. `chunks`
   * may be iterated more than once, also at the same time, and gives the same bytes each time, whatever is
   * applied meanwhile.
   */
  snapshot(chunk_bytes: number): { readonly meta: SnapshotMeta; readonly chunks: AsyncIterable<Uint8Array> };
  /**
   * Replaces the state with a snapshot, and verifies its hash. The new state is durable when this resolves.
   * If the chunks are invalid, it rejects and keeps the old state. If the disk fails, it rejects with an
   * error that has a `code`, like a system error, which is fatal.
   */
  restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/**
 * Datagram-like transport between members: may lose, never corrupts (authenticated below), keeps order per
 * pair while a connection lasts.
 */
export interface Transport {
  /** Queues bytes; drops them when the peer is down or its queue is full. Never throws. */
  send(to: MemberId, bytes: Uint8Array): void;
  onMessage(handler: (from: MemberId, bytes: Uint8Array) => void): void;
  /** Called with `true` when a connection to a peer is up, `false` at once when it closed. */
  onPeer(handler: (peer: MemberId, up: boolean) => void): void;
  /**
   * Resolves with whether the peer's host answers within the timeout, even if its process is stalled. It
   * never rejects. Without this method, an unresponsive leader always gets the whole election timeout.
   */
  probe?(peer: MemberId, timeout_ms: number): Promise<boolean>;
}

/** The clock and the randomness of a replica. They are injected, so that a simulation can control both. */
export interface ReplicaEnv {
  /** Milliseconds on a clock that only goes forward and counts suspended time. */
  now_ms(): number;
  /** Calls `fn` once, in `delay_ms` at the earliest; returns a function that cancels it. */
  after(delay_ms: number, fn: () => void): () => void;
  /** Uniform in [0, 1). */
  random(): number;
  log(level: 'debug' | 'info' | 'warn' | 'error', message: string, fields?: Record<string, unknown>): void;
  /**
   * Ends the process: an invariant is broken or the disk failed (`cause`). Never returns to the caller in
   * production.
   */
  fatal(reason: string, cause?: unknown): void;
}

/**
 * Temporary storage for a snapshot while it is being received. Calls are made one at a time. Errors have the
 * system's `code`.
 */
export interface SnapshotSpool {
  /** Empties the spool, including anything that an earlier process has left. */
  clear(): Promise<void>;
  /** Adds bytes to the spool. They need not be durable. */
  append(bytes: Uint8Array): Promise<void>;
  /**
   * Returns everything that was appended, in chunks of any size. It throws rather than return different data.
   */
  read(): AsyncIterable<Uint8Array>;
}

/**
 * The file operations of the log store; a real one in node/, a faulty one in sim/. Paths are relative to the
 * store's directory.
 */
export interface LogDisk {
  list(): Promise<readonly string[]>;
  read(name: string): Promise<Uint8Array>;
  /** Creates or opens for writing at explicit offsets. */
  open(name: string): Promise<LogFile>;
  rename(from: string, to: string): Promise<void>;
  remove(name: string): Promise<void>;
  /** Makes creations, renames and removals durable. */
  syncDirectory(): Promise<void>;
}

export interface LogFile {
  write(offset: number, bytes: Uint8Array): Promise<void>;
  /**
   * Writes with O_DSYNC: these bytes, and no others, are durable when it resolves. Without it, `write` and
   * `sync` are used.
   */
  writeDurable?(offset: number, bytes: Uint8Array): Promise<void>;
  truncate(size: number): Promise<void>;
  /** fdatasync. */
  sync(): Promise<void>;
  close(): Promise<void>;
}
