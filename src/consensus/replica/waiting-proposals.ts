/**
 * Tracks the proposals whose callers wait for a result. Each is answered once. It gets its result when the
 * entry with its index *and term* is applied. It is rejected as lost if leadership is lost first, because
 * this member can then no longer know its outcome.
 */
import { ConsensusError } from '../api.ts';
import { closedError, lostError, notLeader } from '../consensus-errors.ts';
import type { Entry, MemberId } from '../types.ts';

/** Limits of what may wait (see {@link ReplicaApi.propose}). */
export const proposal_limits = {
  count: 4096,
  bytes: 16 * 1024 * 1024,
  entry_bytes: 2 * 1024 * 1024,
} as const;
/**
 * The longest time that a proposal waits. A leader without a majority steps down long before that
 * (check-quorum).
 */
export const proposal_timeout_ms = 30_000;

export interface Waiter {
  readonly data: Uint8Array;
  readonly begun_ms: number;
  readonly resolve: (answer: { index: number; result: unknown }) => void;
  readonly reject: (error: ConsensusError) => void;
}

export class WaitingProposals {
  #unproposed: Waiter[] = [];
  readonly #waiting = new Map<number, Waiter & { readonly term: number }>();
  #bytes = 0;

  /** Returns whether another proposal of this size fits within the limits. */
  admits(bytes: number): boolean {
    const count = this.#unproposed.length + this.#waiting.size;
    return count < proposal_limits.count && this.#bytes + bytes <= proposal_limits.bytes;
  }

  add(waiter: Waiter): void {
    this.#unproposed.push(waiter);
    this.#bytes += waiter.data.length;
  }

  /** Removes and returns the proposals added since the last call, so that they are proposed together. */
  takeUnproposed(): readonly Waiter[] {
    return this.#unproposed.splice(0);
  }

  /** Records that these proposals were appended to the Raft log, starting at `first_index`. */
  proposed(waiters: readonly Waiter[], first_index: number, term: number): void {
    waiters.forEach(({ data, begun_ms, resolve, reject }, i) => {
      this.#waiting.set(first_index + i, { data, begun_ms, resolve, reject, term });
    });
  }

  /** Rejects proposals that were not appended to the Raft log. */
  refused(waiters: readonly Waiter[], error: ConsensusError): void {
    for (const waiter of waiters) {
      this.#bytes -= waiter.data.length;
      waiter.reject(error);
    }
  }

  applied(entry: Entry, result: unknown): void {
    const waiter = this.#take(entry.index);
    if (waiter === undefined) return;
    if (waiter.term === entry.term) waiter.resolve({ index: entry.index, result });
    else waiter.reject(lostError('a new leader replaced the entry', 'not-proposed'));
  }

  /**
   * Call it when leadership is lost. Proposals up to the commit index will still get their result, and the
   * others are rejected.
   */
  leadLost(committed: number, leader: MemberId): void {
    this.refused(this.takeUnproposed(), notLeader(leader));
    this.#rejectWhere(
      (index) => index > committed,
      lostError('leadership changed before the entry was committed', 'unknown', leader),
    );
  }

  expire(now_ms: number): void {
    const late = (waiter: Waiter) => now_ms - waiter.begun_ms > proposal_timeout_ms;
    // This runs on each tick, so the error is created only if it is needed. Capturing its stack is expensive.
    if (!this.#waiting.values().some(late)) return;
    const error = new ConsensusError(
      'timeout',
      `no commit within ${proposal_timeout_ms / 1000} s`,
      'unknown',
    );
    this.#rejectWhere((_index, waiter) => late(waiter), error);
  }

  close(): void {
    this.refused(this.takeUnproposed(), closedError());
    this.#rejectWhere(() => true, closedError('unknown'));
  }

  #rejectWhere(which: (index: number, waiter: Waiter) => boolean, error: ConsensusError): void {
    for (const [index, waiter] of [...this.#waiting]) {
      if (which(index, waiter)) this.#take(index)?.reject(error);
    }
  }

  #take(index: number): (Waiter & { readonly term: number }) | undefined {
    const waiter = this.#waiting.get(index);
    if (waiter === undefined) return undefined;
    this.#waiting.delete(index);
    this.#bytes -= waiter.data.length;
    return waiter;
  }
}
