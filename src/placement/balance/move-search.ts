/**
 * Finds the best single balancing move: the move of any instance in a group that gives the lowest score. The
 * first move wins a tie, ordered by instance, then node, then kind. Balancing spends most of its time here.
 *
 * A move changes at most three nodes, so each metric after the move follows from the sums over all nodes and
 * the changes on those three (`instance-trial.ts`). The values of one metric on all nodes form a "column". No
 * move is applied to compute that, and no memory is allocated. Capacity limits are checked only for moves
 * that would be as good as the best one so far.
 *
 * These sums give a score to about 1e-12, but Ganeti's htools compare scores to the last bit. So all moves
 * within `near` of the best are scored again from scratch, adding in the same order as the htools, and the
 * lowest of them wins.
 */

import {
  FAILOVER,
  FAILOVER_AND_REPLACE,
  FAILOVER_TO_ANY,
  type MoveKind,
  REPLACE_AND_FAILOVER,
  REPLACE_PRIMARY,
  REPLACE_SECONDARY,
  tryMove,
} from '../model/moves.ts';
import {
  countPairs,
  deviation,
  metricCount,
  metrics,
  pairsBeyondOne,
  rulePenalty,
  total,
  weightedSum,
} from '../model/score.ts';
import { FITS, mark, RESERVED_MEMORY, STRIDE, type Table, undoTo } from '../model/table.ts';
import { tryInstance } from './instance-trial.ts';
import { leastScoreOf, openBounds, refreshBounds } from './search-bounds.ts';
import { type Candidates, dropBeaten, isCandidate } from './search-candidates.ts';
import { buildColumns, type Columns, fillColumns } from './search-columns.ts';
import type { MoveRules, MoveSearch } from './search-state.ts';

/** Two scores that are closer than this, relative to 1 + score, cannot be ordered reliably from the sums. */
const near = 1e-10;

export interface FoundMove {
  readonly instance: number;
  readonly kind: MoveKind;
  readonly target: number;
  readonly score: number;
}

/**
 * @param instances All instances that may move at any time during the search. The columns are built only for
 * them.
 */
export function openSearch(
  table: Table,
  nodes: readonly number[],
  instances: readonly number[],
  rules: MoveRules,
): MoveSearch {
  const online = nodes.filter((node) => table.offline[node] === 0);
  const roles = buildColumns(table, 'primary', online, instances);
  const copies = buildColumns(table, 'copy', online, instances);
  const unit = new Float64Array(table.node_count);
  const scale = 1 / Math.sqrt(online.length);
  for (const node of online) unit[node] = scale / table.total_memory[node]!;
  return {
    table,
    nodes,
    online,
    rules,
    roles,
    copies,
    reserved: {
      value: new Float64Array(table.node_count),
      unit,
      sum: 0,
      squares: 0,
      total_weight: 0.25 / scale,
    },
    base: { linear: 0, roles: 0, copies: 0, reserved: 0 },
    pairs: countPairs(table, online),
    candidates: { count: 0, bound: 0, margin: 0, instance: [], kind: [], target: [], least: [] },
    bounds: openBounds(table, roles, copies, instances),
    scratch: {
      least: new Float64Array(table.demands.length),
      primary_sums: new Float64Array(roles.count),
      primary_squares: new Float64Array(roles.count),
      first_sums: new Float64Array(copies.count),
      first_squares: new Float64Array(copies.count),
      second_sums: new Float64Array(copies.count),
      second_squares: new Float64Array(copies.count),
      slack: 0,
    },
  };
}

/**
 * Returns the best move of any of the instances, or null if no move lowers the score. `instances` must be in
 * ascending order.
 * @param current_score The {@link clusterScore} of the nodes.
 */
export function findMove(
  search: MoveSearch,
  instances: readonly number[],
  current_score: number,
): FoundMove | null {
  if (!Number.isFinite(current_score)) return null;
  refresh(search);
  const { candidates } = search;
  candidates.count = 0;
  candidates.bound = current_score;
  candidates.margin = near * (1 + Math.abs(current_score));
  refreshBounds(search);
  tryPromising(search, instances);
  return leastCandidate(search, current_score);
}

/**
 * Scores the moves of each instance whose lower bound could beat the best move so far. It starts with the
 * instance that has the lowest bound.
 */
function tryPromising(search: MoveSearch, instances: readonly number[]): void {
  const { candidates, scratch } = search;
  let first = -1;
  for (const instance of instances) {
    scratch.least[instance] = leastScoreOf(search, instance, false);
    if (first === -1 || scratch.least[instance]! < scratch.least[first]!) first = instance;
  }
  if (first !== -1) tryInstance(search, first);
  for (const instance of instances) {
    if (instance === first || !isCandidate(candidates, scratch.least[instance]!, 0)) continue;
    if (isCandidate(candidates, leastScoreOf(search, instance, true), 0)) tryInstance(search, instance);
  }
}

/** Recomputes the search's sums and base scores from the table. */
function refresh(search: MoveSearch): void {
  const { table, nodes, online, roles, copies, reserved, base } = search;
  fillColumns(roles, table, online);
  fillColumns(copies, table, online);
  let mean = 0;
  for (const node of online) mean += reserved.unit[node]! * table.state[node * STRIDE + RESERVED_MEMORY]!;
  mean /= online.length;
  reserved.sum = 0;
  reserved.squares = 0;
  for (const node of online) {
    const off = reserved.unit[node]! * table.state[node * STRIDE + RESERVED_MEMORY]! - mean;
    reserved.value[node] = off;
    reserved.sum += off;
    reserved.squares += off * off;
  }
  search.pairs.set(countPairs(table, online));
  const offline = nodes.filter((node) => table.offline[node] === 1);
  base.linear = rulePenalty(table);
  for (const [metric, { kind, of, weight }] of metrics.entries()) {
    if (kind === 'sum') base.linear += weight * total(table, metric, of === 'online' ? online : offline);
    else if (kind === 'pairs') base.linear += weight * pairsBeyondOne(search.pairs);
  }
  base.roles = spreadOf(roles, online.length);
  base.copies = spreadOf(copies, online.length);
  base.reserved = Math.sqrt(Math.max(0, reserved.squares - (reserved.sum * reserved.sum) / online.length));
}

function spreadOf(columns: Columns, node_count: number): number {
  let spread = 0;
  for (let column = 0; column < columns.count; column++) {
    const sum = columns.sums[column]!;
    spread += Math.sqrt(Math.max(0, columns.squares[column]! - (sum * sum) / node_count));
  }
  return spread;
}

function leastCandidate(search: MoveSearch, current_score: number): FoundMove | null {
  const { candidates, table, rules } = search;
  dropBeaten(candidates);
  let best: FoundMove | null = null;
  let best_score = current_score;
  for (const at of inOrder(candidates)) {
    const instance = candidates.instance[at]!;
    const kind = candidates.kind[at]!;
    const target = candidates.target[at]!;
    const start = mark(table);
    if (tryMove(table, instance, kind, target, rules.ignore_soft_errors) !== FITS) continue;
    const score = exactScore(search);
    undoTo(table, start);
    if (score < best_score) {
      best_score = score;
      best = { instance, kind, target, score };
    }
  }
  return best;
}

/**
 * Returns the candidates in the htools' order: by instance, then target, then kind. A failover comes before
 * all moves with a target.
 */
function inOrder(candidates: Candidates): readonly number[] {
  const { count, instance, target, kind } = candidates;
  const order = Array.from({ length: count }, (_, at) => at);
  return order.sort(
    (a, b) =>
      instance[a]! - instance[b]! ||
      target[a]! - target[b]! ||
      place_of_kind[kind[a]!] - place_of_kind[kind[b]!],
  );
}

/** The order of the kinds of move among moves with the same target. */
const place_of_kind: { readonly [kind in MoveKind]: number } = {
  [FAILOVER]: 0,
  [FAILOVER_TO_ANY]: 0,
  [REPLACE_SECONDARY]: 0,
  [REPLACE_AND_FAILOVER]: 1,
  [REPLACE_PRIMARY]: 2,
  [FAILOVER_AND_REPLACE]: 3,
};

/**
 * Returns the same value as {@link clusterScore}, to the last bit, but computes identical metrics only once.
 */
export function exactScore(search: MoveSearch): number {
  const { table, nodes, online } = search;
  const offline = nodes.length === online.length ? [] : nodes.filter((node) => table.offline[node] === 1);
  const values = new Float64Array(metricCount(table));
  for (const columns of [search.roles, search.copies]) {
    for (const same of columns.metrics) {
      const value = deviation(table, same[0]!, online);
      for (const metric of same) values[metric] = value;
    }
  }
  for (const [metric, { kind, of }] of metrics.entries()) {
    if (kind === 'sum') values[metric] = total(table, metric, of === 'online' ? online : offline);
    else if (kind === 'pairs') values[metric] = pairsBeyondOne(countPairs(table, online));
    else if (metric === reserved_metric) values[metric] = deviation(table, metric, online);
  }
  return weightedSum(values) + rulePenalty(table);
}

const reserved_metric = metrics.findIndex(({ name }) => name === 'reserved_mem_cv');
