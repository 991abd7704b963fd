/**
 * Finds the nodes whose clocks run too fast or too slow (docs/internals/fencing.md, "Clocks"). For each lease
 * renewal, the leader knows the sending time on the node's clock and the arrival time on its own. The
 * smallest difference within a minute is the one that delays affect least. Its change from one minute to the
 * next shows how much the rates of the two clocks differ.
 *
 * The rate is the median of ten such changes, so a paused process or host does not look like a slow clock.
 * Each rate is compared with the median of all nodes, so a wrong clock on the leader is not blamed on the
 * others.
 */

const minute_ms = 60_000;
/** A clock's rate is computed from this many minute-to-minute changes. */
const changes_kept = 10;
/** With fewer clocks than this, no majority shows which clock is wrong. */
const min_clocks = 3;

interface Least {
  readonly minute: number;
  /**
   * The arrival time minus the sending time. They come from different clocks, so the value can be any number.
   */
  readonly late_ms: number;
}

interface Clock {
  readonly boot: number;
  readonly now: Least;
  readonly before: Least | null;
  /**
   * For each recent minute, oldest first, the milliseconds that this clock gained per millisecond of the
   * leader's.
   */
  readonly gains: readonly number[];
}

export interface ClockRates {
  /**
   * Records a lease renewal. `sent_at_ms` is on the node's boot-time clock, and `now_ms` is on the leader's.
   */
  note(node: string, boot: number, sent_at_ms: number, now_ms: number): void;
  /**
   * Returns the fraction by which each node's clock runs faster than the median, which is negative for a slow
   * clock. Nodes with less than ten minutes of measurements are omitted, and the result is empty if fewer
   * than three remain.
   */
  off(): ReadonlyMap<string, number>;
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const half = sorted.length >> 1;
  return sorted.length % 2 === 1 ? sorted[half]! : (sorted[half - 1]! + sorted[half]!) / 2;
}

/** Each leader creates its own measurements, which last for its term. */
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
      if (rates.length < min_clocks) return new Map();
      const usual = median(rates.map(([, rate]) => rate));
      // Both rates were measured with the leader's clock, which may itself be wrong. The division cancels its
      // error.
      return new Map(rates.map(([node, rate]) => [node, (rate - usual) / (1 + usual)]));
    },
  };
}
