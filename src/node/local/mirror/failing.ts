/**
 * Decides when a secondary replica, of the template `mirror` or `drbd`, has failed for so long or so often
 * that repair should replace it (docs/reference/repair.md, "Lost replicas").
 *
 * A storage error is surely the secondary's fault. A timeout or a lost connection may be the primary's, which
 * no replacement would cure, so those are counted separately and with more caution.
 */

/** The result of testing both hosts of a replica that does not answer (find-fault.ts). */
export interface ReplicaFault {
  readonly side: 'primary' | 'secondary';
  readonly cause: string;
}

/** Resolves to null if the tests find nothing. */
export type FindFault = (disk: string) => Promise<ReplicaFault | null>;

interface Failures {
  readonly first_ms: number;
  readonly last_ms: number;
  /** The number of series, and when the latest one began. */
  readonly series: number;
  readonly series_ms: number;
  readonly longest_gap_ms: number;
}

/** A series of failures ends after this long without one. That exceeds the longest back-off of 5 minutes. */
const series_gap_ms = 420_000;
const max_series = 3;
const timeouts_kept_ms = 86_400_000;
const errors_kept_ms = 7 * timeouts_kept_ms;
const test_every_ms = 15_000;
const min_trial_ms = 60_000;
/**
 * Repair replaces a replica only while it is out of sync. One that keeps failing therefore stays so for this
 * long, in which the leader gets the report and begins the job.
 */
export const relapse_rest_ms = 30_000;

function withFailure(known: Failures | null, now_ms: number, kept_ms: number): Failures {
  if (known === null || now_ms - known.last_ms >= kept_ms)
    return { first_ms: now_ms, last_ms: now_ms, series: 1, series_ms: now_ms, longest_gap_ms: 0 };
  const gap_ms = now_ms - known.last_ms;
  return {
    ...known,
    last_ms: now_ms,
    longest_gap_ms: Math.max(known.longest_gap_ms, gap_ms),
    ...(gap_ms >= series_gap_ms && { series: known.series + 1, series_ms: now_ms }),
  };
}

/** The time that has passed since the last failure proves nothing, and does not count. */
function haveLasted(known: Failures | null, now_ms: number, min_ms: number): boolean {
  if (known === null || now_ms - known.last_ms >= series_gap_ms) return false;
  return known.last_ms - (known.series >= max_series ? known.first_ms : known.series_ms) >= min_ms;
}

/** The failures of one disk's secondary replica, as its primary node has seen them. */
export class SecondaryFailures {
  #pair: number | null = null;
  #errors: Failures | null = null;
  #timeouts: Failures | null = null;
  #fault: ReplicaFault | null = null;
  #test_at_ms = 0;
  /**
   * Set if the previous secondary had unexplained timeouts. Until its successor has worked for much longer
   * than it ever did, further timeouts point to the primary, and cause no second replacement.
   */
  #trial: { readonly since_ms: number; readonly lasts_ms: number } | null = null;
  #was_reported = false;

  /** What the last test of the two hosts has found, as a clause. */
  get cause(): string | undefined {
    return this.#fault?.cause;
  }

  isAbout(pair: number): boolean {
    return this.#pair === pair;
  }

  /**
   * Returns true if the replica has been replaced since the last call, and then forgets its failures.
   * @param pair The disk's `mirror.since`, which identifies its pair of replicas.
   */
  follow(pair: number, now_ms: number): boolean {
    const is_replaced = this.#pair !== null && this.#pair !== pair;
    this.#pair = pair;
    if (!is_replaced) return false;
    if (this.#was_reported && this.#timeouts !== null && this.#fault?.side !== 'secondary')
      this.#trial = { since_ms: now_ms, lasts_ms: Math.max(min_trial_ms, 4 * this.#timeouts.longest_gap_ms) };
    this.#errors = null;
    this.excuseTimeouts();
    return true;
  }

  noteError(now_ms: number): void {
    this.#errors = withFailure(this.#errors, now_ms, errors_kept_ms);
  }

  /** Records that the replica has not answered. From time to time, it starts `test` to find out why. */
  noteTimeout(now_ms: number, test?: () => ReturnType<FindFault> | undefined): void {
    const trial = this.#trial;
    this.#trial = trial && now_ms - trial.since_ms < trial.lasts_ms ? { ...trial, since_ms: now_ms } : null;
    this.#timeouts = withFailure(this.#timeouts, now_ms, timeouts_kept_ms);
    if (now_ms < this.#test_at_ms) return;
    if (now_ms - this.#test_at_ms >= series_gap_ms) this.#fault = null;
    this.#test_at_ms = now_ms + test_every_ms;
    const pair = this.#pair;
    void test?.()
      ?.catch(() => null)
      .then((fault) => {
        if (pair !== this.#pair) return;
        this.#fault = fault;
        if (fault?.side === 'primary') this.#timeouts = null;
      });
  }

  /** Forgets timeouts that have another explanation, such as a reboot of the secondary's host. */
  excuseTimeouts(): void {
    this.#timeouts = null;
    this.#fault = null;
    this.#was_reported = false;
  }

  /** @param min_ms The time for which repair also waits for a lost host. */
  keepsFailing(now_ms: number, min_ms: number): boolean {
    if (haveLasted(this.#errors, now_ms, min_ms)) return true;
    const is_to_blame = this.#fault === null ? this.#trial === null : this.#fault.side === 'secondary';
    const has_lasted = is_to_blame && haveLasted(this.#timeouts, now_ms, min_ms);
    this.#was_reported ||= has_lasted;
    return has_lasted;
  }
}
