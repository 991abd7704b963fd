/**
 * The state that relaying keeps in the core: on the leader (relay-plan.ts) and on a relay (relay.ts).
 *
 * A relay is a learner that "feeds" other learners: it forwards the leader's committed entries and numbered
 * heartbeats ("rounds") to them, and reports their progress back.
 */
import type { MemberId, RelayBranch, RelayReport } from '../types.ts';
import type { Progress } from './progress.ts';

export interface RelayLimits {
  /** Relays are used when there are more learners than this. */
  readonly over: number;
  /** How many learners of the tree the leader feeds directly, and how many each relay feeds. */
  readonly fan_out: number;
}

/** The progress of a learner that a relay feeds, according to the relay's last report. */
export interface Relayed {
  match: number;
  round: number;
  /**
   * The tick of the last report with a new round. Until one arrives, it is the tick at which the learner got
   * this parent.
   */
  heard_at: number;
}

export interface Relays {
  tree: Map<MemberId, MemberId>;
  /** The learners that a relay feeds. The leader keeps only their reported progress, and no flow control. */
  readonly relayed: Map<MemberId, Relayed>;
  /** The subtrees that the leader assigns to each relay of the first level. */
  readonly below: Map<MemberId, readonly RelayBranch[]>;
  /**
   * The key `child>parent` names a relay that failed to reach a child. The value is the tick until which they
   * are kept apart.
   */
  readonly shunned: Map<string, number>;
  /**
   * The learners that stopped answering below a relay, and the tick until which each stays out of the tree.
   * It is used only with adaptive timing (`CoreOptions.adaptive`).
   */
  readonly resting: Map<MemberId, number>;
  /**
   * The commit index at each of the last heartbeats, oldest first. It shows whether a learner is recent
   * enough to join the tree or be a relay.
   */
  readonly commits: number[];
}

/** A relay's record of a learner that it feeds. */
export interface Child {
  readonly progress: Progress;
  /** The last round that the child answered, or 0 if it has answered none. */
  round: number;
  reports: readonly RelayReport[];
  /**
   * Whether only the leader can feed the child, because its storage is damaged or it needs entries that this
   * relay lacks.
   */
  lost: boolean;
}

/** A relay's assignment to feed its children. It lasts for as long as the leader's heartbeats renew it. */
export interface Relaying {
  readonly term: number;
  readonly leader: MemberId;
  /** The tick after which the assignment expires unless it is renewed. */
  readonly until: number;
  readonly children: ReadonlyMap<MemberId, Child>;
}
