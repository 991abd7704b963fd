/**
 * Finds a sequence of moves from one placement of a cluster to another, in which each move is valid in the
 * state that the earlier moves leave. An instance needs one move, or two if both of its nodes change, or none
 * if it is already in place. If instances block each other's targets, one of them makes an extra move out of
 * the way.
 *
 * An instance that still cannot reach its target stays where it is, so the result may differ from the
 * requested placement.
 */

import {
  FAILOVER,
  FAILOVER_TO_ANY,
  type MoveKind,
  REPLACE_AND_FAILOVER,
  REPLACE_SECONDARY,
  tryMove,
} from '../model/moves.ts';
import { clusterScore } from '../model/score.ts';
import { FITS, forget, mark, type Table, undoTo } from '../model/table.ts';
import type { Placement } from './annealing.ts';
import type { Step } from './balance.ts';
import { kindAllowed, moveTo } from './move-kinds.ts';
import type { MoveRules } from './search-state.ts';

/**
 * Makes the moves in `table`, the working model of the cluster, and returns them as steps.
 * @param order The instances to move, in the order in which to try them. Other instances do not move.
 */
export function planSteps(
  table: Table,
  nodes: readonly number[],
  wanted: Placement,
  order: readonly number[],
  rules: MoveRules,
): readonly Step[] {
  const plan: Plan = { table, nodes, wanted, rules, steps: [], tries: 0 };
  let waiting = order.filter((instance) => !isThere(table, instance, wanted));
  while (waiting.length > 0) {
    const before = plan.steps.length;
    // Repeat in passes, because each instance that moves may free capacity for another.
    for (const instance of waiting) stepTowards(plan, instance);
    waiting = waiting.filter((instance) => !isThere(table, instance, wanted));
    if (plan.steps.length === before && !moveAside(plan, waiting)) break;
  }
  return plan.steps;
}

interface Plan {
  readonly table: Table;
  readonly nodes: readonly number[];
  readonly wanted: Placement;
  readonly rules: MoveRules;
  readonly steps: Step[];
  /** The number of attempts so far to move an instance out of the way. */
  tries: number;
}

/** The limit for those attempts. Instances that are still blocked after that do not reach their targets. */
const max_attempts = 100_000;

/**
 * Moves one blocked instance out of the way, so that another blocked instance can make a step. Returns false
 * if there is no such move.
 */
function moveAside(plan: Plan, stuck: readonly number[]): boolean {
  const { table, nodes, rules } = plan;
  const online = nodes.filter((node) => table.offline[node] === 0);
  for (const instance of stuck) {
    const from = [table.primary[instance]!, table.secondary[instance]!] as const;
    for (const kind of parking_kinds) {
      if (!kindAllowed(table, instance, kind, rules)) continue;
      for (const target of kind === FAILOVER ? [-1] : online) {
        if (from.includes(target) && target >= 0) continue;
        if (++plan.tries > max_attempts) return false;
        const start = mark(table);
        if (tryMove(table, instance, kind, target, rules.ignore_soft_errors) !== FITS) continue;
        const parked = stepMade(plan, instance, from, { kind, target });
        const others = stuck.filter((other) => other !== instance);
        if (others.some((other) => stepTowards(plan, other, parked))) return true;
        undoTo(table, start);
      }
    }
  }
  return false;
}

const parking_kinds: readonly MoveKind[] = [
  FAILOVER,
  FAILOVER_TO_ANY,
  REPLACE_SECONDARY,
  REPLACE_AND_FAILOVER,
];

function isThere(table: Table, instance: number, wanted: Placement): boolean {
  return (
    table.primary[instance] === wanted.primary[instance] &&
    table.secondary[instance] === wanted.secondary[instance]
  );
}

/**
 * Moves an instance one step towards its target, and returns whether that was possible.
 * @param before A step that is already applied to the table. It is added to the plan only if this step
 * succeeds.
 */
function stepTowards(plan: Plan, instance: number, before?: Step): boolean {
  const { table, wanted, rules } = plan;
  const from = [table.primary[instance]!, table.secondary[instance]!] as const;
  const to = [wanted.primary[instance]!, wanted.secondary[instance]!] as const;
  let move = moveTo(table, instance, ...to, rules);
  if (move === null && from[1] >= 0 && !to.some((node) => from.includes(node))) {
    // Both nodes change. Replace one of them now, so that one more step can replace the other.
    for (const half of [
      [to[0], from[0]],
      [from[0], to[1]],
      [to[0], from[1]],
      [from[1], to[1]],
    ] as const) {
      move ??= moveTo(table, instance, ...half, rules);
    }
  }
  if (move === null) return false;
  if (before !== undefined) plan.steps.push(before);
  plan.steps.push(stepMade(plan, instance, from, move));
  forget(table);
  return true;
}

function stepMade(
  { table, nodes }: Plan,
  instance: number,
  [old_primary, old_secondary]: readonly [number, number],
  move: { readonly kind: MoveKind; readonly target: number },
): Step {
  return {
    instance,
    ...move,
    old_primary,
    old_secondary,
    primary: table.primary[instance]!,
    secondary: table.secondary[instance]!,
    score: clusterScore(table, nodes),
  };
}
