/**
 * Simulates emptying nodes. Each instance goes to the first node on which it fits, and the moves are undone
 * if one instance fits nowhere. `table` is the model of the nodes' capacity, and `rules` are Skein's
 * placement rules. Soft limits, such as the ratio of virtual CPUs, are ignored, because the nodes are emptied
 * only temporarily.
 */

import {
  addPrimary,
  addSecondary,
  cloneTable,
  commonLocations,
  FITS,
  mark,
  primaryFailure,
  removePrimary,
  removeSecondary,
  secondaryFailure,
  type Table,
  undoTo,
} from '../model/table.ts';
import { allBreaches, type Breaches, breaksMore } from '../rules/rule-breaches.ts';
import { boundTo, type PlacementRules, placed, removed } from '../rules/rules.ts';

/** A copy of the cluster in which moves are simulated and can be undone. */
export interface Trial {
  readonly table: Table;
  /** Null if the cluster has no placement rules. */
  readonly rules: PlacementRules | null;
  /** The hard rules that were already broken when the trial began. */
  readonly broken_before: Breaches;
  /**
   * The primary and secondary instances of each node, with the most recently added first. Forthcoming
   * instances, which are only reservations, are not included.
   */
  readonly primaries: readonly number[][];
  readonly secondaries: readonly number[][];
  readonly steps: Step[];
}

/** The undo record of one move: the instance's previous nodes, and its positions in those nodes' lists. */
interface Step {
  readonly instance: number;
  readonly primary: number;
  readonly secondary: number;
  readonly primary_at: number;
  readonly secondary_at: number;
  /** The table's undo mark from before the move. */
  readonly mark: number;
}

/** The nodes to which instances may move. */
export interface Targets {
  /** The node indexes, in the order in which they are tried. */
  readonly nodes: readonly number[];
  /**
   * By node index: 1 if the node must be skipped, for example because it has been emptied earlier in the
   * trial.
   */
  readonly away: Uint8Array;
}

/**
 * Starts a trial on a copy of `table`. The original table is never changed.
 * @param rules The trial changes these in place. They are restored once {@link undo} has reverted all steps.
 */
export function openTrial(table: Table, rules: PlacementRules | null): Trial {
  const own = cloneTable(table);
  const own_rules = rules === null || rules.empty ? null : rules;
  const lists = (of: Int32Array): number[][] => {
    const by_node: number[][] = Array.from({ length: own.node_count }, () => []);
    for (let i = of.length - 1; i >= 0; i--)
      if (of[i]! >= 0 && !own.demands[i]!.forthcoming) by_node[of[i]!]!.push(i);
    return by_node;
  };
  return {
    table: own,
    rules: own_rules,
    broken_before: own_rules === null ? new Map() : allBreaches(own_rules),
    primaries: lists(own.primary),
    secondaries: lists(own.secondary),
    steps: [],
  };
}

/** Undoes the latest moves until only `to` steps remain. */
export function undo(trial: Trial, to: number): void {
  const { table, steps, rules } = trial;
  while (steps.length > to) {
    const step = steps.pop()!;
    const { instance } = step;
    const [primary, secondary] = [table.primary[instance]!, table.secondary[instance]!];
    undoTo(table, step.mark);
    if (primary !== step.primary) {
      trial.primaries[primary]!.shift();
      trial.primaries[step.primary]!.splice(step.primary_at, 0, instance);
    }
    if (secondary !== step.secondary) {
      trial.secondaries[secondary]!.shift();
      trial.secondaries[step.secondary]!.splice(step.secondary_at, 0, instance);
    }
    table.primary[instance] = step.primary;
    table.secondary[instance] = step.secondary;
    if (rules !== null) placed(rules, instance, step.primary, step.secondary);
  }
}

/**
 * Moves the instances without a secondary off a node, each to the first target with enough capacity. Either
 * all of them move, or none.
 * @returns Whether all of them fit.
 */
export function clearNonRedundant(trial: Trial, node: number, targets: Targets): boolean {
  const { table } = trial;
  const before = trial.steps.length;
  const waiting = trial.primaries[node]!.filter((instance) => table.secondary[instance]! < 0);
  const done = new Set<number>();
  for (const instance of waiting) {
    if (done.has(instance)) continue;
    // Instances that a hard rule keeps on one node move together.
    const unit =
      trial.rules === null
        ? [instance]
        : [
            instance,
            ...boundTo(trial.rules, instance).filter((one) => one !== instance && waiting.includes(one)),
          ];
    for (const each of unit) done.add(each);
    if (firstOf(targets, node, (target) => moveAll(trial, unit, target))) continue;
    undo(trial, before);
    return false;
  }
  return true;
}

/**
 * Moves each instance that has a secondary off the node, to its secondary. Either all of them move, or none.
 */
export function migrateOff(trial: Trial, node: number): boolean {
  const { table } = trial;
  const before = trial.steps.length;
  for (const instance of trial.primaries[node]!.filter((one) => table.secondary[one]! >= 0)) {
    if (change(trial, instance, table.secondary[instance]!, node)) continue;
    undo(trial, before);
    return false;
  }
  return true;
}

/**
 * Moves the secondary replicas off a node, each to the first target with enough capacity. Either all of them
 * move, or none.
 */
export function clearSecondaries(trial: Trial, node: number, targets: Targets): boolean {
  const { table } = trial;
  const before = trial.steps.length;
  for (const instance of [...trial.secondaries[node]!]) {
    const primary = table.primary[instance]!;
    if (firstOf(targets, node, (target) => target !== primary && change(trial, instance, primary, target)))
      continue;
    undo(trial, before);
    return false;
  }
  return true;
}

function firstOf({ nodes, away }: Targets, node: number, takes: (target: number) => boolean): boolean {
  for (const target of nodes) if (target !== node && away[target] === 0 && takes(target)) return true;
  return false;
}

function moveAll(trial: Trial, unit: readonly number[], target: number): boolean {
  const before = trial.steps.length;
  if (unit.length > 1) for (const instance of unit) removed(trial.rules!, instance);
  if (unit.every((instance) => change(trial, instance, target, -1))) return true;
  undo(trial, before);
  if (unit.length > 1)
    for (const instance of unit) placed(trial.rules!, instance, trial.table.primary[instance]!, -1);
  return false;
}

/**
 * Moves an instance to the given nodes, or swaps the roles of its two nodes. Returns false if it does not fit
 * or would break a rule.
 */
function change(trial: Trial, instance: number, primary: number, secondary: number): boolean {
  const { table, rules } = trial;
  const demand = table.demands[instance]!;
  const [old_primary, old_secondary] = [table.primary[instance]!, table.secondary[instance]!];
  const swaps = primary === old_secondary;
  // An instance whose rules are already broken must still leave the node. The move just must not break any
  // more rules.
  const breaks =
    rules !== null && !swaps && breaksMore(rules, trial.broken_before, instance, primary, secondary);
  if (breaks) return false;
  // Only a node that gets a new role needs free capacity. Most candidates fail here, before the table is
  // changed.
  if (!swaps && primary !== old_primary && primaryFailure(table, primary, demand, true) !== FITS)
    return false;
  if (!swaps && secondary !== old_secondary) {
    if (secondaryFailure(table, secondary, demand, primary, true) !== FITS) return false;
  }
  const from = mark(table);
  const common = commonLocations(table, old_primary, old_secondary);
  removePrimary(table, old_primary, demand, common);
  if (old_secondary >= 0) removeSecondary(table, old_secondary, demand, old_primary);
  const fits =
    !swaps ||
    (primaryFailure(table, primary, demand, true) === FITS &&
      secondaryFailure(table, secondary, demand, primary, true) === FITS);
  if (!fits) {
    undoTo(table, from);
    return false;
  }
  addPrimary(table, primary, demand, commonLocations(table, primary, secondary));
  if (secondary >= 0) addSecondary(table, secondary, demand, primary);
  trial.steps.push({
    instance,
    primary: old_primary,
    secondary: old_secondary,
    primary_at: relist(trial.primaries, instance, old_primary, primary),
    secondary_at: relist(trial.secondaries, instance, old_secondary, secondary),
    mark: from,
  });
  table.primary[instance] = primary;
  table.secondary[instance] = secondary;
  if (rules !== null) placed(rules, instance, primary, secondary);
  return true;
}

/**
 * Moves an instance from one node's list to the front of another's.
 * @returns Its previous position, or -1 if the node is the same.
 */
function relist(lists: readonly number[][], instance: number, from: number, to: number): number {
  if (from === to) return -1;
  const at = lists[from]!.indexOf(instance);
  lists[from]!.splice(at, 1);
  lists[to]!.unshift(instance);
  return at;
}
