/**
 * The node's view of its lease, as pure functions of the leader's grants and the time
 * (docs/internals/fencing.md, "Rules for the node"). The lease is the node's permission to run HA-managed
 * guests.
 *
 * - A lease is counted from when its renewal was sent, so a delayed answer cannot extend it.
 * - A late grant for an older renewal or term changes nothing.
 * - No guest may start before this node has applied the Raft index of a recent grant (see `recent`).
 */

import type { HaParams } from '../../../config/model.ts';
import type { LeaseGrant, LeaseRenewal, LeaseStage, LeaseState } from '../ha/ha-types.ts';

/**
 * The lease enters the stages `suspect` (no guest may start) and `pause` (guests are paused) at these
 * fractions of its length, counted from when the last granted renewal was sent.
 */
export const suspect_at = 0.3;
export const pause_at = 0.65;

/**
 * With a longer interval than a fifth of the lease, a healthy node could become suspect between two renewals.
 */
export function renewalIntervalMs({ renew_ms, lease_ms }: Pick<HaParams, 'renew_ms' | 'lease_ms'>): number {
  return Math.min(renew_ms, lease_ms / 5);
}

export interface NodeLeaseMemory {
  readonly lease: LeaseState;
  /** The term and the sequence number of the newest accepted grant. */
  readonly term: number;
  readonly sequence: number;
}

export const no_node_lease: NodeLeaseMemory = {
  lease: { deadline_ms: 0, index: 0, lease_ms: 0, guard_slack_ms: 0 },
  term: 0,
  sequence: 0,
};

/**
 * Applies a grant. It returns the same object if the grant must be ignored.
 *
 * @param sent The renewal that it should answer. A grant for another one, such as one from an earlier boot,
 * is ignored.
 */
export function takeGrant(
  memory: NodeLeaseMemory,
  grant: LeaseGrant,
  sent?: Pick<LeaseRenewal, 'sequence' | 'sent_at_ms'>,
): NodeLeaseMemory {
  if (sent !== undefined && (grant.sequence !== sent.sequence || grant.sent_at_ms !== sent.sent_at_ms))
    return memory;
  if (grant.term < memory.term || grant.sequence <= memory.sequence) return memory;
  if (!(grant.lease_ms > 0) || !(grant.guard_slack_ms >= 0)) return memory;
  return {
    lease: {
      deadline_ms: grant.sent_at_ms + grant.lease_ms,
      index: Math.max(grant.index, memory.lease.index),
      lease_ms: grant.lease_ms,
      guard_slack_ms: grant.guard_slack_ms,
    },
    term: grant.term,
    sequence: grant.sequence,
  };
}

export function stageOf(now_ms: number, lease: LeaseState): LeaseStage {
  if (lease.deadline_ms === 0 || now_ms >= lease.deadline_ms) return 'kill';
  const since_ms = now_ms - (lease.deadline_ms - lease.lease_ms);
  if (since_ms >= pause_at * lease.lease_ms) return 'pause';
  return since_ms >= suspect_at * lease.lease_ms ? 'suspect' : 'ok';
}

/**
 * The time at which guests must next be paused or killed if the lease is not renewed. It is null if the lease
 * has expired.
 */
export function nextFenceAtMs(now_ms: number, lease: LeaseState): number | null {
  switch (stageOf(now_ms, lease)) {
    case 'ok':
    case 'suspect':
      return lease.deadline_ms - lease.lease_ms + pause_at * lease.lease_ms;
    case 'pause':
      return lease.deadline_ms;
    case 'kill':
      return null;
  }
}

/**
 * Returns why no guest may be started or resumed now, or null. The caller must also check that this node and
 * boot own the instance, and must not await anything between these checks and the action.
 */
export function startRefusal(now_ms: number, lease: LeaseState, applied: number): string | null {
  if (lease.deadline_ms === 0) return 'this node has no lease yet';
  const stage = stageOf(now_ms, lease);
  if (stage !== 'ok') return `this node's lease was not renewed in time (${stage})`;
  if (applied < lease.index)
    return `this node is still catching up with the Raft log (at entry ${applied}, needs ${lease.index})`;
  return null;
}

/** The functions above, bound to the state of one lease. */
export interface NodeLease {
  state(): LeaseState;
  /** Returns true if the grant was accepted. */
  take(grant: LeaseGrant, sent?: Pick<LeaseRenewal, 'sequence' | 'sent_at_ms'>): boolean;
  stage(now_ms: number): LeaseStage;
  /** Returns null if a guest may start now, and otherwise the reason why not. */
  mayStart(now_ms: number, applied: number): string | null;
}

/**
 * This many leases are remembered, which normally covers all that are still in the stage `ok`. Forgetting one
 * can only delay a start.
 */
const max_recent = 8;

export function createNodeLease(): NodeLease {
  let memory = no_node_lease;
  /**
   * The latest leases. Any of them that is still in the stage `ok` allows a start if its own index is
   * applied, just as if the later grants were still in transit. Otherwise a busy cluster would refuse starts
   * whenever the newest grant is one entry ahead of this node.
   */
  let recent: readonly LeaseState[] = [];
  return {
    state: () => memory.lease,
    take(grant, sent) {
      const before = memory;
      memory = takeGrant(memory, grant, sent);
      if (memory !== before) recent = [memory.lease, ...recent.slice(0, max_recent - 1)];
      return memory !== before;
    },
    stage: (now_ms) => stageOf(now_ms, memory.lease),
    mayStart(now_ms, applied) {
      const refusal = startRefusal(now_ms, memory.lease, applied);
      // The newest lease must be in the stage `ok` in any case, because it may be shorter than the earlier
      // ones.
      if (refusal === null || stageOf(now_ms, memory.lease) !== 'ok') return refusal;
      return recent.some((lease) => startRefusal(now_ms, lease, applied) === null) ? null : refusal;
    },
  };
}
