/**
 * Balances a node group by simulated annealing. The score measures imbalance. Moves are drawn at random. A
 * move that lowers the score is always made. A move that raises it is made with a probability that falls as
 * the search cools. This escapes the local minima in which the greedy search ends.
 *
 * Every move passes the same checks as in the greedy search, so a valid placement stays valid. The caller
 * supplies the clock and the random numbers. The result is the best placement that was seen, which may be the
 * initial one.
 */

import {
  FAILOVER,
  FAILOVER_AND_REPLACE,
  FAILOVER_TO_ANY,
  type Move,
  type MoveKind,
  REPLACE_AND_FAILOVER,
  REPLACE_PRIMARY,
  REPLACE_SECONDARY,
  tryMove,
} from '../model/moves.ts';
import { currentScore, enter, leave, metricCount, openScore, type RunningScore } from '../model/score.ts';
import { FITS, forget, mark, type Table, undoTo } from '../model/table.ts';
import { kindAllowed } from './move-kinds.ts';
import type { MoveRules } from './search-state.ts';

export interface AnnealingOptions {
  readonly rules: MoveRules;
  /** The indexes of the instances that may move. */
  readonly instances: readonly number[];
  /**
   * `home` is the placement before any balancing. Copying an instance to a new node is worthwhile only if it
   * lowers the score by `least_gain`.
   */
  readonly home: Placement;
  readonly least_gain: number;
  /**
   * Returns the fraction of the search that is done, from 0. The search ends at 1. It is called every few
   * hundred moves.
   */
  readonly progress: () => number;
  /** Returns a random number between 0 and 1. */
  readonly random: () => number;
  /** If set, only moves that lower the score are made, and each is passed to this callback in order. */
  readonly descend?: (move: Move) => void;
}

/** The primary and secondary node of each instance, by instance index. */
export interface Placement {
  readonly primary: Int32Array;
  readonly secondary: Int32Array;
}

const moves_between_checks = 256;
/**
 * Incremental updates accumulate rounding errors, so the score is recomputed from the table after this many
 * progress checks.
 */
const checks_between_sums = 64;
/**
 * The initial temperature, as a fraction of the cost of a typical worsening move. The final temperature is a
 * fraction of the initial one.
 */
const first_temperature = 0.6;
const last_temperature = 0.01;
/** The number of times that the search is heated to the initial temperature and cooled again. */
const rounds = 4;

/** A smaller improvement counts as a rounding error. */
const least_descent = 1e-6;

/** @param nodes The indexes of one group's nodes, in ascending order. */
export function anneal(table: Table, nodes: readonly number[], options: AnnealingOptions): Placement {
  const { instances, progress, random } = options;
  const online = nodes.filter((node) => table.offline[node] === 0);
  const run: Run = {
    table,
    online,
    options,
    score: openScore(table, nodes),
    away: 0,
    current: 0,
    saved: { sums: new Float64Array(metricCount(table)), squares: new Float64Array(metricCount(table)) },
    nodes: [],
    drawn: [],
    start: 0,
    away_change: 0,
  };
  for (const instance of instances) run.away += awayFromHome(run, instance);
  run.current = currentScore(run.score) + options.least_gain * run.away;
  let best = placementOf(table);
  let best_score = run.current;
  let best_is_now = false;
  if (instances.length === 0 || online.length < 2) return best;
  const cold = options.descend !== undefined;
  const max_temperature = cold ? 0 : first_temperature * usualLoss(run);
  for (let checks = 1; ; checks++) {
    const done = progress();
    if (done >= 1) break;
    const temperature = max_temperature * last_temperature ** ((done * rounds) % 1);
    for (let drawn = 0; drawn < moves_between_checks; drawn++) {
      const change = tryRandomMove(run);
      if (change === null) continue;
      const kept = cold ? change < -least_descent : change <= 0 || random() < Math.exp(-change / temperature);
      if (!kept) {
        takeBack(run);
        continue;
      }
      if (change > 0 && best_is_now) {
        takeBack(run);
        best = placementOf(table);
        best_is_now = false;
        continue;
      }
      run.current += change;
      run.away += run.away_change;
      forget(table);
      if (cold) for (const move of run.drawn) options.descend?.(move);
      if (run.current < best_score - 1e-9) {
        best_score = run.current;
        best_is_now = true;
      }
    }
    if (checks % checks_between_sums === 0) {
      run.score = openScore(table, nodes);
      run.current = currentScore(run.score) + options.least_gain * run.away;
    }
  }
  return best_is_now ? placementOf(table) : best;
}

interface Run {
  readonly table: Table;
  readonly online: readonly number[];
  readonly options: AnnealingOptions;
  score: RunningScore;
  /**
   * `away` is the sum of {@link awayFromHome} over all instances. `current` is the score plus the penalty for
   * `away`.
   */
  away: number;
  current: number;
  // The fields from here on are needed to undo the last move.
  readonly saved: { readonly sums: Float64Array; readonly squares: Float64Array };
  readonly nodes: number[];
  readonly drawn: Move[];
  start: number;
  away_change: number;
}

function placementOf(table: Table): Placement {
  return { primary: table.primary.slice(), secondary: table.secondary.slice() };
}

/**
 * Makes a random move, or swaps the places of two instances. Returns the change of the score, or null if the
 * move is not allowed and nothing has changed.
 */
function tryRandomMove(run: Run): number | null {
  const { table, options, score, nodes, drawn } = run;
  const { random, rules } = options;
  drawn.length = 0;
  nodes.length = 0;
  if (!(random() < exchanges ? drawExchange(run) : drawMove(run))) return null;
  const start = mark(table);
  run.start = start;
  // Check first that the moves fit, which is cheap. If they do not, the score need not be updated.
  for (const { instance, kind, target } of drawn) {
    note(nodes, table.primary[instance]!);
    note(nodes, table.secondary[instance]!);
    note(nodes, target);
    if (
      !kindAllowed(table, instance, kind, rules) ||
      tryMove(table, instance, kind, target, rules.ignore_soft_errors) !== FITS
    ) {
      undoTo(table, start);
      return null;
    }
  }
  undoTo(table, start);
  let away = 0;
  run.saved.sums.set(score.sums);
  run.saved.squares.set(score.squares);
  for (const node of nodes) leave(score, table, node);
  for (const { instance, kind, target } of drawn) {
    away -= awayFromHome(run, instance);
    tryMove(table, instance, kind, target, rules.ignore_soft_errors);
    away += awayFromHome(run, instance);
  }
  for (const node of nodes) enter(score, table, node);
  run.away_change = away;
  return currentScore(score) + options.least_gain * (run.away + away) - run.current;
}

/**
 * Returns how far an instance is from its original placement, in copies to new nodes. A change of the primary
 * counts as a quarter of a copy.
 */
function awayFromHome({ table, options }: Run, instance: number): number {
  const { home } = options;
  const [primary, secondary] = [table.primary[instance]!, table.secondary[instance]!];
  const [old_primary, old_secondary] = [home.primary[instance]!, home.secondary[instance]!];
  let away = primary === old_primary ? 0 : 0.25;
  if (primary !== old_primary && primary !== old_secondary) away += 1;
  if (secondary >= 0 && secondary !== old_primary && secondary !== old_secondary) away += 1;
  return away;
}

/**
 * The fraction of draws that swap two instances. Once the instance counts are balanced, further improvement
 * needs swaps.
 */
const exchanges = 0.5;
const mirrored_kinds: readonly MoveKind[] = [
  FAILOVER,
  REPLACE_PRIMARY,
  REPLACE_SECONDARY,
  REPLACE_AND_FAILOVER,
  FAILOVER_AND_REPLACE,
];

function drawOne<T>(random: () => number, from: readonly T[]): T {
  return from[Math.floor(random() * from.length)]!;
}

function note(nodes: number[], node: number): void {
  if (node >= 0 && !nodes.includes(node)) nodes.push(node);
}

function drawMove({ table, online, options, drawn }: Run): boolean {
  const { random, instances } = options;
  const instance = drawOne(random, instances);
  const kind = table.demands[instance]!.mirrored ? drawOne(random, mirrored_kinds) : FAILOVER_TO_ANY;
  const target = kind === FAILOVER ? -1 : drawOne(random, online);
  if (kind !== FAILOVER && hasNode(table, instance, target)) return false;
  drawn.push({ instance, kind, target });
  return true;
}

/** Draws two instances and the moves that swap their primary nodes or their secondary nodes. */
function drawExchange({ table, options, drawn }: Run): boolean {
  const { random, instances } = options;
  const one = drawOne(random, instances);
  const other = drawOne(random, instances);
  const both_mirrored = table.demands[one]!.mirrored && table.demands[other]!.mirrored;
  const places = both_mirrored && random() < 0.5 ? table.secondary : table.primary;
  const [here, there] = [places[one]!, places[other]!];
  if (hasNode(table, one, there) || hasNode(table, other, here)) return false;
  if (table.offline[here] === 1 || table.offline[there] === 1) return false;
  for (const [instance, target] of [
    [one, there],
    [other, here],
  ] as const) {
    const primary_kind = table.demands[instance]!.mirrored ? REPLACE_PRIMARY : FAILOVER_TO_ANY;
    drawn.push({ instance, kind: places === table.primary ? primary_kind : REPLACE_SECONDARY, target });
  }
  return true;
}

function hasNode(table: Table, instance: number, node: number): boolean {
  return table.primary[instance] === node || table.secondary[instance] === node;
}

function takeBack({ table, score, saved, nodes, start }: Run): void {
  if (score.pairs.length > 0) for (const node of nodes) leave(score, table, node);
  undoTo(table, start);
  if (score.pairs.length > 0) for (const node of nodes) enter(score, table, node);
  score.sums.set(saved.sums);
  score.squares.set(saved.squares);
}

/**
 * Estimates how much a typical worsening move adds to the score. It takes a low quantile of a sample, because
 * moves that break N+1 or tags cost far more and say nothing about balance.
 */
function usualLoss(run: Run): number {
  const losses: number[] = [];
  for (let drawn = 0; drawn < 2000 && losses.length < 200; drawn++) {
    const change = tryRandomMove(run);
    if (change === null) continue;
    takeBack(run);
    if (change > 0) losses.push(change);
  }
  losses.sort((a, b) => a - b);
  return losses[losses.length >> 3] ?? 1e-3;
}
