/**
 * A test oracle ("O1, no double run") that checks that the virtual CPUs of an HA-protected instance never run
 * on two hosts at the same time (docs/internals/fencing.md, property P). It is a pure function of events that
 * an observer outside the agents recorded on a single clock.
 */

export interface RunEvent {
  /** The time on the observer's clock. The events of a list must be sorted by this time. */
  readonly at_ms: number;
  readonly host: string;
  readonly instance: string;
  /** True if the guest's virtual CPUs may run from now on, and false if they have stopped. */
  readonly runs: boolean;
}

export interface DoubleRun {
  readonly instance: string;
  readonly hosts: readonly [string, string];
  readonly from_ms: number;
  /** Null if the overlap lasts until the end of the observation. */
  readonly to_ms: number | null;
}

/**
 * Returns the overlaps in the order in which they began. A start that is listed after a stop does not overlap
 * with it, even if their times are equal.
 */
export function doubleRuns(events: readonly RunEvent[]): readonly DoubleRun[] {
  const running = new Map<string, Set<string>>();
  const open = new Map<
    string,
    { instance: string; hosts: readonly [string, string]; from_ms: number; to_ms: number | null }
  >();
  const found: DoubleRun[] = [];
  let last_ms = Number.NEGATIVE_INFINITY;
  for (const { at_ms, host, instance, runs } of events) {
    if (at_ms < last_ms) throw new Error(`events out of order: ${at_ms} ms after ${last_ms} ms`);
    last_ms = at_ms;
    const hosts = running.get(instance) ?? new Set<string>();
    running.set(instance, hosts);
    if (runs === hosts.has(host)) continue;
    if (runs) {
      for (const other of hosts) {
        const overlap = { instance, hosts: [other, host] as const, from_ms: at_ms, to_ms: null };
        open.set(`${instance} ${[other, host].sort().join(' ')}`, overlap);
        found.push(overlap);
      }
      hosts.add(host);
      continue;
    }
    hosts.delete(host);
    for (const other of hosts) {
      const key = `${instance} ${[other, host].sort().join(' ')}`;
      const overlap = open.get(key);
      if (overlap !== undefined) overlap.to_ms = at_ms;
      open.delete(key);
    }
  }
  return found;
}
