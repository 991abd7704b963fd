/**
 * Removes detours from a balancing plan. If an instance moves more than once, an intermediate stop is
 * dropped, provided that all later moves remain valid. The final placement stays the same.
 */

import { clusterScore } from '../model/score.ts';
import { cloneTable, forget, mark, type Table, undoTo } from '../model/table.ts';
import type { Step } from './balance.ts';
import { moveTo } from './move-kinds.ts';
import type { MoveRules } from './search-state.ts';

/** Where an instance is after a step. */
type Stop = Pick<Step, 'instance' | 'primary' | 'secondary'>;

/** The maximum number of moves to try. After that, the rest of the plan is left as it is. */
const max_attempts = 1_000_000;

/**
 * Returns the plan without its detours.
 * @param origin The model of the cluster in which the plan starts. It is not changed.
 */
export function shortenPlan(
  origin: Table,
  nodes: readonly number[],
  steps: readonly Step[],
  rules: MoveRules,
): readonly Step[] {
  const table = cloneTable(origin);
  const stops: Stop[] = [...steps];
  let tries = 0;
  /** Returns whether these stops can be reached in order from the table's current state. */
  const possible = (rest: readonly Stop[]): boolean => {
    const start = mark(table);
    const done = rest.every((stop) => isThere(table, stop) || (++tries && go(table, stop, rules) !== null));
    undoTo(table, start);
    return done;
  };
  for (let at = 0; at < stops.length;) {
    const stop = stops[at]!;
    const next = stops.findIndex(({ instance }, later) => later > at && instance === stop.instance);
    if (next > 0 && tries < max_attempts) {
      const after = stops.slice(at + 1);
      const without_next = after.filter((_, place) => place !== next - at - 1);
      const sooner = [stops[next]!, ...without_next];
      const shorter = [after, sooner].find(possible);
      if (shorter !== undefined) {
        stops.splice(at, stops.length, ...shorter);
        continue;
      }
    }
    if (isThere(table, stop)) {
      stops.splice(at, 1);
      continue;
    }
    go(table, stop, rules);
    forget(table);
    at += 1;
  }
  return walk(origin, nodes, stops, rules);
}

function isThere(table: Table, { instance, primary, secondary }: Stop): boolean {
  return table.primary[instance] === primary && table.secondary[instance] === secondary;
}

function go(table: Table, { instance, primary, secondary }: Stop, rules: MoveRules) {
  return moveTo(table, instance, primary, secondary, rules);
}

/** The steps that lead to these stops. */
function walk(
  origin: Table,
  nodes: readonly number[],
  stops: readonly Stop[],
  rules: MoveRules,
): readonly Step[] {
  const table = cloneTable(origin);
  return stops.map((stop) => {
    const old_primary = table.primary[stop.instance]!;
    const old_secondary = table.secondary[stop.instance]!;
    const move = go(table, stop, rules);
    if (move === null) throw new Error(`a plan that cannot be carried out: instance ${stop.instance}`);
    forget(table);
    const { instance, primary, secondary } = stop;
    const after = { primary, secondary, score: clusterScore(table, nodes) };
    return { instance, ...move, old_primary, old_secondary, ...after };
  });
}
