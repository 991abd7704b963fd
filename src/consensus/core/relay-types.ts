/** The state that relaying keeps in the core: on the leader (relay-plan.ts) and on a relay (relay.ts). */
import type { MemberId, RelayBranch, RelayReport } from '../types.ts';
import type { Progress } from './progress.ts';

export interface RelayLimits {
  /** Relays are used when there are more learners than this. */
  readonly over: number;
  /** Learners that the leader feeds itself, and that each relay feeds. */
  readonly fan_out: number;
}

/** A learner below a relay, as it was reported last. */
export interface Relayed {
  match: number;
  round: number;
  /** The tick of the last report with a new round; of the move to this parent, before one. */
  heard_at: number;
}

export interface Relays {
  tree: Map<MemberId, MemberId>;
  /** The members whose parent is not the leader: they have no flow control here. */
  readonly relayed: Map<MemberId, Relayed>;
  /** What each relay of the first level is told. */
  readonly below: Map<MemberId, readonly RelayBranch[]>;
  /** Parents that did not reach a child, and until which tick it is kept from them: `child>parent`. */
  readonly shunned: Map<string, number>;
  /** Members that fell silent below a relay, and until which tick they stay out of the tree. */
  readonly resting: Map<MemberId, number>;
  /** The commit index at the last heartbeats, oldest first. */
  readonly commits: number[];
}

/** A member below this one. */
export interface Child {
  readonly progress: Progress;
  /** The last round it answered; 0: none yet. */
  round: number;
  reports: readonly RelayReport[];
  /** Only the leader can help it: its storage is damaged, or it lacks entries that are no longer in memory here. */
  lost: boolean;
}

/** The duty to feed others, for as long as the leader goes on renewing it. */
export interface Relaying {
  readonly term: number;
  readonly leader: MemberId;
  /** The tick after which it is over unless renewed. */
  readonly until: number;
  readonly children: ReadonlyMap<MemberId, Child>;
}
