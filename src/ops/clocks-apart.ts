/** Finds the hosts whose wall clock differs from the others. Pure. */

/** Ganeti's limit for the difference of wall clocks. */
export const clock_skew_s = 150;

/**
 * Finds the hosts that disagree with more than half of the others, so that a leader with a wrong clock is
 * itself reported. If there are only two hosts and they disagree, both are reported.
 * @param times The time that each host's clock showed at the same moment.
 * @returns For each such host, how many seconds it is ahead of the median of the hosts that it disagrees
 * with. The value is negative if it is behind.
 */
export function clocksApart(times: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
  const sorted = [...times.values()].sort((a, b) => a - b);
  const apart = new Map<string, number>();
  if (sorted.length === 0 || sorted.at(-1)! - sorted[0]! <= clock_skew_s) return apart;
  for (const [host, time] of times) {
    const others = sorted.toSpliced(sorted.indexOf(time), 1);
    const differing = others.filter((other) => Math.abs(time - other) > clock_skew_s);
    if (differing.length > others.length / 2) apart.set(host, time - differing[differing.length >> 1]!);
  }
  return apart;
}
