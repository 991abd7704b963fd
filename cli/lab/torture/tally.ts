/**
 * Collects the statistics of the consistency test `skein lab torture`: outcomes, latencies, and the longest
 * time in which no change was acknowledged.
 */
import type { HistoryRecord, Outcome } from './oracle.ts';

export type OpKind = HistoryRecord['op'];

/**
 * A histogram of latencies, with buckets that are a few percent wide. Its memory use does not grow with the
 * length of the run.
 */
class Latencies {
  readonly #buckets = new Map<number, number>();
  #count = 0;

  add(latency_us: number): void {
    const bucket = Math.ceil(Math.log2(Math.max(1, latency_us)) * 16);
    this.#buckets.set(bucket, (this.#buckets.get(bucket) ?? 0) + 1);
    this.#count++;
  }

  /**
   * Returns the latency in milliseconds that the given share of the operations did not exceed. It is at most
   * about 4 % too high, and 0 if there were no operations.
   */
  percentile_ms(share: number): number {
    let left = share * this.#count;
    for (const [bucket, count] of [...this.#buckets].sort(([a], [b]) => a - b)) {
      left -= count;
      if (left <= 0) return 2 ** (bucket / 16) / 1000;
    }
    return 0;
  }
}

export type Counts = Readonly<Record<OpKind, Readonly<Record<Outcome, number>>>>;

export class Tally {
  readonly #counts: Record<OpKind, Record<Outcome, number>> = {
    read: { ok: 0, fail: 0, unknown: 0 },
    write: { ok: 0, fail: 0, unknown: 0 },
    cas: { ok: 0, fail: 0, unknown: 0 },
  };
  readonly #changes = new Latencies();
  readonly #reads = new Latencies();
  readonly #errors = new Map<string, number>();
  #refused = 0;
  #last_ack_us: number;
  #longest_gap_us = 0;

  /**
   * @param start_us the start time of the run. The time without an acknowledged change first counts from
   * here.
   */
  constructor(start_us: number) {
    this.#last_ack_us = start_us;
  }

  add(record: HistoryRecord): void {
    this.#counts[record.op][record.outcome]++;
    if (record.outcome !== 'ok' || record.return_us === null) return;
    (record.op === 'read' ? this.#reads : this.#changes).add(record.return_us - record.call_us);
    if (record.op === 'cas' && record.result === false) this.#refused++;
    if (record.op !== 'read') this.#acknowledged(record.return_us);
  }

  error(code: string): void {
    this.#errors.set(code, (this.#errors.get(code) ?? 0) + 1);
  }

  /** Call this at the end of the run, so that the gap after the last acknowledgement counts too. */
  end(end_us: number): void {
    this.#acknowledged(end_us);
  }

  #acknowledged(now_us: number): void {
    this.#longest_gap_us = Math.max(this.#longest_gap_us, now_us - this.#last_ack_us);
    this.#last_ack_us = now_us;
  }

  summary() {
    const counts: Counts = this.#counts;
    return {
      counts,
      cas_refused: this.#refused,
      /**
       * The writes and compare-and-sets that went through the Raft log and were answered, including refused
       * compare-and-sets.
       */
      acknowledged: counts.write.ok + counts.cas.ok,
      errors: Object.fromEntries([...this.#errors].sort()),
      longest_unavailability_ms: Math.round(this.#longest_gap_us / 1000),
      change_p50_ms: this.#changes.percentile_ms(0.5),
      change_p99_ms: this.#changes.percentile_ms(0.99),
      read_p50_ms: this.#reads.percentile_ms(0.5),
      read_p99_ms: this.#reads.percentile_ms(0.99),
    };
  }
}
