/**
 * Balances a group within a time budget. It computes the greedy plan, which always takes the best single
 * move. It then searches for a better placement starting from that plan's result, and plans the moves to that
 * placement. It returns the plan with the lower score, so the result is never worse than the greedy one. A
 * "table" is a working model of the cluster.
 *
 * The caller supplies the clock, and the random numbers depend only on the seed. The same clock readings
 * therefore give the same plan.
 */

import { type Move, tryMove } from '../model/moves.ts';
import { randomFrom } from '../model/random.ts';
import { clusterScore } from '../model/score.ts';
import { cloneTable, copyTable, forget, mark, type Table, undoTo } from '../model/table.ts';
import { anneal, type Placement } from './annealing.ts';
import { type BalanceOptions, balance, movableOn, type Step } from './balance.ts';
import { moveTo } from './move-kinds.ts';
import { planSteps } from './plan-steps.ts';
import { shortenPlan } from './shorten-plan.ts';

export interface SearchTime {
  /** A monotonic clock in milliseconds, with any origin. */
  readonly now_ms: () => number;
  /** The time for the search itself. Computing the greedy plan and the final moves takes additional time. */
  readonly budget_ms: number;
  readonly seed: number;
}

export interface SearchedPlan {
  readonly steps: readonly Step[];
  /** The score after the greedy plan. */
  readonly greedy_score: number;
  readonly greedy_steps: number;
}

/** A smaller difference between two scores does not count as an improvement. */
const least_gain = 1e-9;
/**
 * The gain that each copy of disks to another node must bring, as a fraction of the greedy score. This
 * prevents pointless disk transfers.
 */
const copy_gain = 0.002;
/** The fraction of the time budget for the first phase, which accepts only moves that lower the score. */
const descent_share = 0.15;
/** The fraction of the gain over the greedy score that may be given up to get a plan with fewer moves. */
const given_back = 0.05;

/**
 * Returns the plan, and leaves the table in the state after it.
 * @param nodes The indexes of one group's nodes, in ascending order.
 */
export function searchBalance(
  table: Table,
  nodes: readonly number[],
  options: BalanceOptions,
  time: SearchTime,
): SearchedPlan {
  const origin = cloneTable(table);
  const instances = movableOn(table, nodes, options);
  const initial = clusterScore(table, nodes);
  const greedy = [...balance(table, nodes, options)];
  const greedy_score = greedy.at(-1)?.score ?? initial;
  const begun_ms = time.now_ms();
  const random = randomFrom(time.seed);
  const search = { rules: options, instances, random, home: origin, least_gain: copyGain(greedy_score) };
  const spent = (): number => (time.now_ms() - begun_ms) / time.budget_ms;
  // The first phase makes only moves that lower the score, so its moves already form a usable plan.
  const moves: Move[] = [];
  const lower = cloneTable(table);
  anneal(lower, nodes, {
    ...search,
    progress: () => spent() / descent_share,
    descend: (move) => void moves.push(move),
  });
  const best = anneal(cloneTable(lower), nodes, {
    ...search,
    progress: () => (spent() - descent_share) / (1 - descent_share),
  });
  const order = [...new Set([...greedy.map(({ instance }) => instance), ...instances])];
  const task = { nodes, order, options };
  const plans = [
    leadingTo({ ...task, origin, before: [] }, best, greedy_score),
    // Some placements can be reached only from the end of the greedy plan, and not from the initial state.
    leadingTo({ ...task, origin: table, before: greedy }, best, greedy_score),
    replay({ ...task, origin: table, before: greedy }, moves),
  ];
  const found = plans.reduce<Plan | null>((least, plan) => (better(plan, least) ? plan : least), null);
  if (found === null || found.score >= greedy_score - least_gain) {
    return { steps: greedy, greedy_score, greedy_steps: greedy.length };
  }
  const steps = shortenPlan(origin, nodes, found.steps, options);
  copyTable(origin, table);
  for (const { instance, kind, target } of steps) {
    tryMove(table, instance, kind, target, options.ignore_soft_errors);
  }
  forget(table);
  return { steps, greedy_score, greedy_steps: greedy.length };
}

/**
 * Returns whether `plan` scores clearly lower than the best plan so far. The earlier plan wins a near tie,
 * because later plans have more steps.
 */
function better(plan: Plan | null, least: Plan | null): boolean {
  if (plan === null) return false;
  return least === null || plan.score < least.score - least_gain;
}

function copyGain(greedy_score: number): number {
  return copy_gain * Math.min(1, greedy_score);
}

interface Task {
  readonly origin: Table;
  /** The steps that lead from the initial state to `origin`. */
  readonly before: readonly Step[];
  readonly nodes: readonly number[];
  /** The instances, in the order in which they move. */
  readonly order: readonly number[];
  readonly options: BalanceOptions;
}

interface Plan {
  readonly steps: readonly Step[];
  /** The table after the steps. */
  readonly table: Table;
  readonly score: number;
}

/**
 * Returns the best plan that leads to the placement `best` or close to it. Returns null if no plan scores
 * below `beyond`.
 */
function leadingTo(task: Task, best: Placement, beyond: number): Plan | null {
  const { nodes, options } = task;
  const straight = planTo(task, best);
  const plans = [straight];
  if (straight.score < beyond - least_gain) {
    // Some instances may not have reached their targets, so other nodes may now suit the rest better. Balance
    // again from this state.
    const rebalanced = cloneTable(straight.table);
    for (const step of balance(rebalanced, nodes, { ...options, max_moves: -1 })) void step;
    returnHome(task, rebalanced, given_back * Math.max(0, beyond - clusterScore(rebalanced, nodes)));
    plans.push(planTo(task, rebalanced));
  }
  const good = plans.filter(({ score }) => score < beyond - least_gain);
  return good.at(-1) ?? null;
}

function planTo(task: Task, wanted: Placement): Plan {
  const table = cloneTable(task.origin);
  const steps = planSteps(table, task.nodes, wanted, task.order, task.options);
  return cut(task, table, steps);
}

/**
 * Builds a plan from the steps and the table after them. Steps beyond `max_moves` are dropped, and the table
 * is adjusted to match.
 */
function cut({ origin, before, nodes, options }: Task, table: Table, steps: readonly Step[]): Plan {
  const most = options.max_moves < 0 ? steps.length : Math.max(0, options.max_moves - before.length);
  if (steps.length > most) {
    copyTable(origin, table);
    for (const { instance, kind, target } of steps.slice(0, most)) {
      tryMove(table, instance, kind, target, options.ignore_soft_errors);
    }
    forget(table);
  }
  return { steps: [...before, ...steps.slice(0, most)], table, score: clusterScore(table, nodes) };
}

/** Builds a plan by applying the given moves in order. */
function replay(task: Task, moves: readonly Move[]): Plan {
  const { origin, nodes, options } = task;
  const table = cloneTable(origin);
  const steps = moves.map(({ instance, kind, target }): Step => {
    const old_primary = table.primary[instance]!;
    const old_secondary = table.secondary[instance]!;
    tryMove(table, instance, kind, target, options.ignore_soft_errors);
    forget(table);
    return {
      instance,
      kind,
      target,
      old_primary,
      old_secondary,
      primary: table.primary[instance]!,
      secondary: table.secondary[instance]!,
      score: clusterScore(table, nodes),
    };
  });
  return cut(task, table, steps);
}

/**
 * Moves instances back to their original nodes, as long as that raises the score by at most `allowed` in
 * total.
 */
function returnHome({ origin, nodes, order, options }: Task, table: Table, allowed: number): void {
  const limit = clusterScore(table, nodes) + allowed;
  const goHome = (instance: number): boolean =>
    moveTo(table, instance, origin.primary[instance]!, origin.secondary[instance]!, options) !== null;
  const away: (readonly [instance: number, score: number])[] = [];
  for (const instance of order) {
    const start = mark(table);
    if (
      origin.primary[instance] === table.primary[instance] &&
      origin.secondary[instance] === table.secondary[instance]
    ) {
      continue;
    }
    if (goHome(instance)) away.push([instance, clusterScore(table, nodes)]);
    undoTo(table, start);
  }
  away.sort(([, one], [, other]) => one - other);
  for (const [instance] of away) {
    const start = mark(table);
    if (!goHome(instance) || clusterScore(table, nodes) > limit) undoTo(table, start);
  }
  forget(table);
}
