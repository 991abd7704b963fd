/**
 * The leader's numbered heartbeat rounds, and the reads that wait for one (thesis, section 6.4). A read is
 * confirmed only by a round that *began after* the read was requested; reads that come while a round is under
 * way share the next. Rounds and reads live as long as one leadership: their answers carry its term.
 *
 * A round is "over" when a majority of the voters has answered it.
 */

import type { Configuration, MemberId } from '../types.ts';
import { quorumReached } from './quorum.ts';

export interface Read {
  readonly context: number;
  readonly index: number;
}

/**
 * How many reads may wait for confirmation. The caller normally combines all reads of an event-loop turn into
 * one.
 */
export const max_waiting_reads = 65_536;

export class QuorumRounds {
  readonly #self: MemberId;
  readonly #answered = new Map<MemberId, number>();
  #begun = 0;
  #over = 0;
  /** The tick at which the last round that a majority answered began, or null if there is none yet. */
  #over_began_at: number | null = null;
  #open: { readonly round: number; readonly began_at: number }[] = [];
  /** The reads that wait for a round to begin. `#in_round` holds the reads whose round has begun. */
  #waiting: Read[] = [];
  #in_round: (Read & { readonly round: number })[] = [];

  constructor(self: MemberId) {
    this.#self = self;
  }

  get over_began_at(): number | null {
    return this.#over_began_at;
  }

  /** The last round that was begun; 0 before the first. */
  get begun(): number {
    return this.#begun;
  }

  /** Returns the last round that `id` answered, or 0 if it has answered none. */
  answeredBy(id: MemberId): number {
    return this.#answered.get(id) ?? 0;
  }

  /** Whether a round should begin, because a read waits for one and none is under way. */
  get due(): boolean {
    return this.#waiting.length > 0 && this.#open.length === 0;
  }

  /** Queues a read for the next round. Returns false if too many reads are waiting already. */
  request(read: Read): boolean {
    if (this.#waiting.length + this.#in_round.length >= max_waiting_reads) return false;
    this.#waiting.push(read);
    return true;
  }

  /** Begins a round, assigns all waiting reads to it, and returns its number. */
  begin(now: number): number {
    this.#begun++;
    this.#open.push({ round: this.#begun, began_at: now });
    for (const read of this.#waiting) this.#in_round.push({ ...read, round: this.#begun });
    this.#waiting = [];
    return this.#begun;
  }

  /**
   * Records that member `id` answered `round`, which counts for earlier rounds too. A round that has not
   * begun is ignored.
   */
  answered(id: MemberId, round: number): void {
    if (round > this.#begun) return;
    this.#answered.set(id, Math.max(round, this.#answered.get(id) ?? 0));
  }

  /**
   * Ends the rounds that a quorum of `configuration` has answered and returns the reads that they confirm.
   */
  settle(configuration: Configuration): readonly Read[] {
    const reached = quorumReached(configuration, (id) =>
      id === this.#self ? this.#begun : this.#answered.get(id),
    );
    const over = Math.min(reached, this.#begun);
    if (over <= this.#over) return [];
    this.#over = over;
    while (this.#open[0] !== undefined && this.#open[0].round <= over) {
      this.#over_began_at = this.#open.shift()!.began_at;
    }
    const confirmed = this.#in_round.filter((read) => read.round <= over);
    this.#in_round = this.#in_round.filter((read) => read.round > over);
    return confirmed.map(({ context, index }) => ({ context, index }));
  }

  /** Drops all unconfirmed reads, and returns their contexts so that the caller can fail them. */
  abandon(): readonly number[] {
    const contexts = [...this.#in_round, ...this.#waiting].map((read) => read.context);
    this.#in_round = [];
    this.#waiting = [];
    return contexts;
  }
}
