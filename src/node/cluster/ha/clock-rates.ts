/**
 * Whose clock runs too fast or too slow (docs/internals/fencing.md, "Clocks"). A leader knows of each renewal when it was sent, by that
 * host's clock, and when it came, by its own. The least difference of a minute is the way's alone, however many renewals were
 * late; by how much it changes from one minute to the next is how much the rates of the two clocks differ.
 *
 * Guarantees: a host that stood still, as a process or as a whole, is not taken for one with a slow clock, since what counts
 * is the median of ten such changes; nor are all others when it is the leader's own clock that is wrong.
 */

const minute_ms = 60_000;
/** Changes from minute to minute that a rate is told by. */
const changes_kept = 10;
/** With fewer nobody can tell whose clock is wrong. */
const least_clocks = 3;

interface Least {
  readonly minute: number;
  /** Arrival less sending: two clocks, so any number. */
  readonly late_ms: number;
}

interface Clock {
  readonly boot: number;
  readonly now: Least;
  readonly before: Least | null;
  /** Milliseconds gained on the leader's clock in each of its milliseconds, the youngest last. */
  readonly gains: readonly number[];
}

export interface ClockRates {
  /** A renewal came. `sent_at_ms` on the node's boot-time clock, `now_ms` on the leader's. */
  note(node: string, boot: number, sent_at_ms: number, now_ms: number): void;
  /** By which fraction each clock runs faster (less than 0: slower) than most; nodes heard for ten minutes only. */
  off(): ReadonlyMap<string, number>;
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const half = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[half]! : (sorted[half - 1]! + sorted[half]!) / 2;
}

/** Of one leader, for its term. */
export function createClockRates(): ClockRates {
  const clocks = new Map<string, Clock>();

  return {
    note(node, boot, sent_at_ms, now_ms) {
      const least = { minute: Math.floor(now_ms / minute_ms), late_ms: now_ms - sent_at_ms };
      const known = clocks.get(node);
      if (known === undefined || known.boot !== boot) {
        clocks.set(node, { boot, now: least, before: null, gains: [] });
        return;
      }
      const { now, before, gains } = known;
      if (least.minute === now.minute) {
        if (least.late_ms < now.late_ms) clocks.set(node, { ...known, now: least });
        return;
      }
      const gain =
        before === null ? [] : [(before.late_ms - now.late_ms) / ((now.minute - before.minute) * minute_ms)];
      clocks.set(node, { boot, now: least, before: now, gains: [...gains, ...gain].slice(-changes_kept) });
    },
    off() {
      const rates = [...clocks]
        .filter(([, { gains }]) => gains.length === changes_kept)
        .map(([node, { gains }]) => [node, median(gains)] as const);
      if (rates.length < least_clocks) return new Map();
      const usual = median(rates.map(([, rate]) => rate));
      // Both by the leader's clock, which may be the one that is wrong.
      return new Map(rates.map(([node, rate]) => [node, (rate - usual) / (1 + usual)]));
    },
  };
}
