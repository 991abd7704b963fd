/**
 * The progress of a long simulation with many seeds (a "swarm run"): which seeds are done, how many hours
 * were simulated, and the counts of injected faults and rare states. The functions here are pure, and
 * `sim/run-swarm*.ts` reads and writes the state. Seeds are numbered from a base, and the state knows exactly
 * which are done, in whatever order they finish.
 */
import type { Marks } from '../kit/marks.ts';
import { nthSeed } from '../kit/seed.ts';
import type { Shape } from './shape.ts';

/** The settings that determine a run, in addition to its seed. */
export interface SwarmSettings {
  /** The number of nodes. If null, it is chosen from the seed. */
  readonly nodes: number | null;
  /** Virtual minutes of load and faults in one run. */
  readonly minutes: number;
  readonly protection_changes: boolean;
  /** If set, the simulated cluster is modeled on this description of a real one instead of being random. */
  readonly shape: Shape | null;
}

export interface SwarmState {
  readonly version: 1;
  readonly base: number;
  readonly settings: SwarmSettings;
  /** The first seed number that has never been assigned. */
  readonly next: number;
  /** The seed numbers below `next` that were assigned but have not finished. */
  readonly open: readonly number[];
  readonly seeds: number;
  /** How many of the finished seeds were run twice, with equal traces. */
  readonly repeated: number;
  readonly simulated_s: number;
  readonly wall_s: number;
  readonly events: number;
  readonly jobs: number;
  readonly marks: Readonly<Record<string, number>>;
  /** The number of finished seeds, by Git commit. */
  readonly commits: Readonly<Record<string, number>>;
  readonly breaches: readonly { readonly seed: number; readonly text: string }[];
}

/** Returns the count of each fault or rare state (mark) that was reached at least once. */
export function countsOf<Name extends string>(marks: Marks<Name>): Record<string, number> {
  return Object.fromEntries(marks.reached.map((name) => [name, marks.count(name)]));
}

/** The result of one seed, which is added to the totals. */
export interface SeedDone {
  readonly simulated_s: number;
  readonly events: number;
  readonly jobs: number;
  readonly repeated: boolean;
  readonly marks: Readonly<Record<string, number>>;
}

/** One seed in this many is run twice. */
const repeat_every = 100;

export function emptyState(base: number, settings: SwarmSettings): SwarmState {
  return {
    version: 1,
    base,
    settings,
    next: 0,
    open: [],
    seeds: 0,
    repeated: 0,
    simulated_s: 0,
    wall_s: 0,
    events: 0,
    jobs: 0,
    marks: {},
    commits: {},
    breaches: [],
  };
}

export interface Given {
  readonly nth: number;
  readonly seed: number;
  /** Whether to run the seed twice and compare the traces. */
  readonly twice: boolean;
}

/**
 * Assigns the next seed. It prefers one that an interrupted run has left open and that no process is running.
 */
export function give(state: SwarmState, running: ReadonlySet<number>): { state: SwarmState; given: Given } {
  const left = state.open.find((nth) => !running.has(nth));
  const nth = left ?? state.next;
  const given = { nth, seed: nthSeed(state.base, nth), twice: nth % repeat_every === 0 };
  if (left !== undefined) return { state, given };
  return { state: { ...state, next: nth + 1, open: [...state.open, nth] }, given };
}

export function sumMarks(
  a: Readonly<Record<string, number>>,
  b: Readonly<Record<string, number>>,
): Record<string, number> {
  const sum: Record<string, number> = { ...a };
  for (const [name, count] of Object.entries(b)) sum[name] = (sum[name] ?? 0) + count;
  return sum;
}

function ended(state: SwarmState, nth: number, commit: string): SwarmState {
  return {
    ...state,
    open: state.open.filter((one) => one !== nth),
    seeds: state.seeds + 1,
    commits: sumMarks(state.commits, { [commit]: 1 }),
  };
}

export function seedDone(state: SwarmState, nth: number, commit: string, done: SeedDone): SwarmState {
  return {
    ...ended(state, nth, commit),
    repeated: state.repeated + (done.repeated ? 1 : 0),
    simulated_s: state.simulated_s + done.simulated_s,
    events: state.events + done.events,
    jobs: state.jobs + done.jobs,
    marks: sumMarks(state.marks, done.marks),
  };
}

export function seedBroke(state: SwarmState, nth: number, commit: string, text: string): SwarmState {
  return {
    ...ended(state, nth, commit),
    breaches: [...state.breaches, { seed: nthSeed(state.base, nth), text }],
  };
}
