/**
 * What a new leader may conclude about its predecessors from the voters that elected it. A voter's "silence"
 * is the time since its last contact with a leader. A quorum round is a heartbeat that a majority answered.
 *
 * Each quorum round of an earlier leader was answered by one of these voters before it voted. Their shortest
 * silence therefore bounds when the last such round began, and so when anything that depends on it, such as a
 * lease, expires.
 */
import type { Silence } from '../types.ts';

/** The value for a voter that does not report its silence. It proves no elapsed time, and demands no wait. */
export const unknown_silence: Silence = { ticks: 0, wait_ticks: 0 };

/** Combines the reports of a majority into the safe bounds: the shortest silence and the longest wait. */
export function commonSilence(reports: Iterable<Silence>): Silence {
  const all = [...reports];
  return {
    ticks: Math.min(...all.map(({ ticks }) => ticks)),
    wait_ticks: Math.max(...all.map(({ wait_ticks }) => wait_ticks)),
  };
}

/**
 * This member's last contact with a leader. A member that has just started may have had one immediately
 * before.
 */
export class LeaderContact {
  readonly #election_ticks: number;
  #term = 0;
  #heard_at = 0;
  /** Whether the last leader is taken to be gone, because it gave up its role or its connection closed. */
  #has_left = false;
  /**
   * The tick until which the leaders before the last one may still believe that they lead, because of their
   * last quorum round.
   */
  #earlier_until = 0;

  constructor(election_ticks: number) {
    this.#election_ticks = election_ticks;
  }

  heard(term: number, now: number): void {
    if (term !== this.#term) this.#earlier_until = this.#reliesUntil();
    this.#term = term;
    this.#heard_at = now;
    this.#has_left = false;
  }

  left(): void {
    this.#has_left = true;
  }

  /**
   * Records that this member was elected. If it stops leading soon, its successor must still wait until the
   * same earlier leaders have given up.
   */
  elected(term: number, now: number, { wait_ticks }: Silence): void {
    this.#term = term;
    this.#earlier_until = now + wait_ticks;
  }

  silence(now: number): Silence {
    return {
      // One tick is subtracted, because the first tick may have come immediately after the contact.
      ticks: Math.max(0, now - this.#heard_at - 1),
      wait_ticks: Math.max(0, this.#reliesUntil() - now),
    };
  }

  #reliesUntil(): number {
    const until = this.#has_left ? 0 : this.#heard_at + this.#election_ticks + 1;
    return Math.max(until, this.#earlier_until);
  }
}
