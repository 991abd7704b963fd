/**
 * The bounds of an exploration by the Raft model checker. Within them, every order of events is tried. Each
 * bound limits how often a rare event may happen in the whole cluster, not per member. Counting starts after
 * the scripted steps that set up the initial state (scenes.ts).
 */

export interface Bounds {
  /** No member starts an election that would enter a higher term than this. */
  readonly max_term: number;
  readonly proposals: number;
  readonly crashes: number;
  /**
   * The number of heartbeat intervals that pass at leaders. The first heartbeat round of each new leader is
   * not counted.
   */
  readonly heartbeats: number;
  readonly reads: number;
  readonly transfers: number;
  readonly changes: number;
  /** The number of messages that are delivered a second time. */
  readonly repeats: number;
}

/** The names of the bounds that count events, in the order in which they appear in a state's text. */
export const counted = [
  'proposals',
  'crashes',
  'heartbeats',
  'reads',
  'transfers',
  'changes',
  'repeats',
] as const;
export type Counted = (typeof counted)[number];

export const no_bounds_used: Readonly<Record<Counted, number>> = {
  proposals: 0,
  crashes: 0,
  heartbeats: 0,
  reads: 0,
  transfers: 0,
  changes: 0,
  repeats: 0,
};

export const quiet: Bounds = {
  max_term: 1,
  proposals: 0,
  crashes: 0,
  heartbeats: 0,
  reads: 0,
  transfers: 0,
  changes: 0,
  repeats: 0,
};

/**
 * Bounds that limit nothing. They are for setup scripts (scenes) and replays, whose steps are given
 * explicitly.
 */
export const unbounded: Bounds = {
  max_term: Number.POSITIVE_INFINITY,
  proposals: Number.POSITIVE_INFINITY,
  crashes: Number.POSITIVE_INFINITY,
  heartbeats: Number.POSITIVE_INFINITY,
  reads: Number.POSITIVE_INFINITY,
  transfers: Number.POSITIVE_INFINITY,
  changes: Number.POSITIVE_INFINITY,
  repeats: Number.POSITIVE_INFINITY,
};

/** Returns the bounds raised by the counts that are already used. */
export function onFrom(used: Readonly<Record<Counted, number>>, bounds: Bounds): Bounds {
  const further = counted.map((name) => [name, used[name] + bounds[name]] as const);
  return { ...bounds, ...Object.fromEntries(further) };
}
