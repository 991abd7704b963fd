/**
 * The input for the choice of voters, and simple queries on it. The input is plain data, so the functions
 * that use it read no clock and keep no state. All durations were measured on the leader's clock.
 */
import type { Configuration, MemberId } from '../../../consensus/types.ts';

export interface VoterNode {
  readonly member: MemberId;
  readonly name: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly master_candidate: boolean;
  readonly offline: boolean;
  readonly drained: boolean;
  /** The failure domains that contain the node (domains.ts). */
  readonly domains: readonly string[];
  /**
   * Any other reason why the node should not vote, such as damaged storage or a shutdown. Empty if there is
   * none.
   */
  readonly trouble: string;
}

/** How the leader sees another member. */
export interface MemberProgress {
  /** Whether the member has answered within an election timeout and its connection is up. */
  readonly active: boolean;
  /**
   * The number of entries that the member lacks. Infinity if it is not known to have any, or needs a
   * snapshot.
   */
  readonly lag: number;
  /** For how long the member has been inactive. It is 0 while the member is active. */
  readonly silent_for_ms: number;
  /** For how long the member has been continuously active and caught up. It is 0 if it is not. */
  readonly stable_for_ms: number;
}

export interface VoterLimits {
  /** A learner is caught up when it lacks no more entries than this. */
  readonly caught_up_entries: number;
  /** A learner can be promoted after it has been continuously caught up for this long. */
  readonly stable_ms: number;
  /** A voter that has been unreachable for this long is replaced. */
  readonly replace_after_ms: number;
  /** The minimum time between two changes of the voters. */
  readonly between_ms: number;
}

export interface MasterIpView {
  /** Why the leader has been unable to serve the master IP for some time. Empty if it serves the address. */
  readonly trouble: string;
  /** The other voters that could serve the master IP. */
  readonly able: ReadonlySet<MemberId>;
}

export interface VoterView {
  readonly self: MemberId;
  readonly configuration: Configuration;
  readonly nodes: readonly VoterNode[];
  /** The progress of all members except the leader. */
  readonly progress: ReadonlyMap<MemberId, MemberProgress>;
  readonly candidate_pool_size: number;
  /**
   * The time since the last change of the voters, or since this leader's election if it has made no change.
   */
  readonly since_change_ms: number;
  /** The time since this leader's election. */
  readonly leads_for_ms: number;
  readonly limits: VoterLimits;
  /**
   * Absent if the cluster has no master IP, or if the leader has had no reason to ask the voters about it.
   */
  readonly master_ip?: MasterIpView | undefined;
}

export const most_voters = 7;

/**
 * Returns the delays for a lease duration. They are 30 s, 60 s and 10 s with the default lease of 10 s, and
 * shorter in a lab with short leases.
 * @param lease_ms The lease duration, which docs/internals/fencing.md calls L.
 */
export function voterLimits(lease_ms: number): VoterLimits {
  return {
    caught_up_entries: 250,
    stable_ms: 3 * lease_ms,
    replace_after_ms: 6 * lease_ms,
    between_ms: lease_ms,
  };
}

/**
 * Returns the wanted number of voters: the largest odd number that the pool size and the number of
 * master-capable hosts allow. It is at least 1.
 */
export function voterTarget(capable: number, candidate_pool_size: number): number {
  const most = Math.max(1, Math.min(capable, candidate_pool_size, most_voters));
  return most % 2 === 1 ? most : most - 1;
}

/** Answers questions about the members of a {@link VoterView}. It indexes the nodes once. */
export class VoterFacts {
  readonly view: VoterView;
  readonly #nodes: ReadonlyMap<MemberId, VoterNode>;

  constructor(view: VoterView) {
    this.view = view;
    this.#nodes = new Map(view.nodes.map((node) => [node.member, node]));
  }

  node(id: MemberId): VoterNode | undefined {
    return this.#nodes.get(id);
  }

  name(id: MemberId): string {
    return this.node(id)?.name ?? `member ${id}`;
  }

  /**
   * The wanted number of voters, which is odd. It counts every master-capable host whatever its health, so
   * the loss of a node never reduces it.
   */
  get target(): number {
    const capable = this.view.nodes.filter((node) => node.master_capable).length;
    return voterTarget(capable, this.view.candidate_pool_size);
  }

  /**
   * Returns why the member must not vote at all, or an empty string. Such a member loses its vote even if no
   * other node can take it.
   */
  barred(id: MemberId): string {
    const node = this.node(id);
    if (node === undefined) return 'is no longer in the cluster';
    return node.master_capable ? '' : 'is not master_capable';
  }

  /** Returns why the member should give its vote to a better node if there is one, or an empty string. */
  unfit(id: MemberId): string {
    const barred = this.barred(id);
    if (barred !== '') return barred;
    const node = this.node(id);
    if (node?.offline) return 'is marked offline';
    if (node?.drained) return 'is drained';
    if (node !== undefined && node.trouble !== '') return node.trouble;
    if (this.isLost(id)) {
      const silent_s = Math.round((this.view.progress.get(id)?.silent_for_ms ?? 0) / 1000);
      return `has been unreachable for ${silent_s} s`;
    }
    return '';
  }

  isLive(id: MemberId): boolean {
    return id === this.view.self || this.view.progress.get(id)?.active === true;
  }

  isLost(id: MemberId): boolean {
    const silent_for_ms = this.view.progress.get(id)?.silent_for_ms ?? 0;
    return !this.isLive(id) && silent_for_ms >= this.view.limits.replace_after_ms;
  }

  /**
   * Whether the member is unreachable, but not for long enough to count as lost, and has no other known
   * problem.
   */
  isSuspect(id: MemberId): boolean {
    return !this.isLive(id) && this.unfit(id) === '';
  }

  /** Whether the member is reachable and has nearly all of the Raft log. */
  isCaughtUp(id: MemberId): boolean {
    const progress = this.view.progress.get(id);
    return progress?.active === true && progress.lag <= this.view.limits.caught_up_entries;
  }

  isWitness(id: MemberId): boolean {
    return this.node(id)?.vm_capable === false;
  }

  isStable(id: MemberId, for_ms = this.view.limits.stable_ms): boolean {
    return this.isCaughtUp(id) && (this.view.progress.get(id)?.stable_for_ms ?? 0) >= for_ms;
  }
}
