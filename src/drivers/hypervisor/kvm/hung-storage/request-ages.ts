/** Measures how long the oldest of a guest's disk I/O requests has been seen pending. */

/**
 * The most that one gap between samples adds to a request's age. A longer gap may mean that the whole host
 * was frozen.
 */
const longest_gap_ms = 10_000;

export class RequestAges {
  #ages_ms: ReadonlyMap<string, number> = new Map();
  sampled_ms: number = Number.NEGATIVE_INFINITY;

  sample(now_ms: number, requests: readonly string[]): void {
    const gap_ms = Math.min(longest_gap_ms, now_ms - this.sampled_ms);
    const before = this.#ages_ms;
    this.#ages_ms = new Map(requests.map((one) => [one, before.has(one) ? before.get(one)! + gap_ms : 0]));
    this.sampled_ms = now_ms;
  }

  get oldest_ms(): number {
    return Math.max(0, ...this.#ages_ms.values());
  }
}
