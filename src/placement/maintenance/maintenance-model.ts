/**
 * Simulates a cluster during a maintenance: where each instance currently is, how that affects the balance,
 * and where an instance should best go next. The model works on its own copy of the table (the nodes'
 * resources and instances), but changes the placement rules that it is given in place.
 */

import { guestAt, start_run_checks, whyCannotRun } from '../can-run.ts';
import { failureName } from '../model/cluster.ts';
import { clusterScore, currentScore, enter, leave, openScore, type RunningScore } from '../model/score.ts';
import {
  addPrimary,
  addSecondary,
  cloneTable,
  commonLocations,
  FAILS_N1,
  FITS,
  failureOf,
  forget,
  mark,
  mayMigrate,
  NO_MIGRATION,
  place,
  primaryFailure,
  removePrimary,
  removeSecondary,
  STRIDE,
  secondaryFailure,
  type Table,
  undoTo,
} from '../model/table.ts';
import { firstUnsurvivableLoss } from '../redundancy/node-loss.ts';
import { isRedundant, openRedundancy } from '../redundancy/redundancy.ts';
import { readResidents } from '../redundancy/residents.ts';
import { allBreaches, type Breaches, breaksMore } from '../rules/rule-breaches.ts';
import { ruleFailures } from '../rules/rule-failures.ts';
import { type PlacementRules, penalty, placed, removed } from '../rules/rules.ts';

/** The predicted effect of a maintenance step on the rest of the cluster. */
export interface PredictedLoad {
  /** The cluster's imbalance, as Ganeti's hbal scores it. Lower is better. Null if no node is online. */
  readonly score: number | null;
  /** The number of nodes that could not take over the instances of some other node. */
  readonly n1_failures: number;
}

export interface MaintenanceModel {
  readonly table: Table;
  readonly rules: PlacementRules | null;
  /** The hard rules that were already broken before the maintenance. */
  readonly broken_before: Breaches;
  readonly nodes: readonly number[];
}

/** The reason why an instance cannot be on a node, or null if it can. */
export type Refusal = string | null;

export function maintenanceModel(table: Table, rules: PlacementRules | null): MaintenanceModel {
  const own = cloneTable(table);
  return {
    table: { ...own, offline: own.offline.slice() },
    rules: rules === null || rules.empty ? null : rules,
    broken_before: rules === null || rules.empty ? new Map() : allBreaches(rules),
    nodes: own.cluster.nodes.map((_, at) => at),
  };
}

export function predictedLoad({ table, nodes }: MaintenanceModel): PredictedLoad {
  const online = nodes.filter((node) => table.offline[node] === 0);
  const n1_failures = online.filter((node) => table.state[node * STRIDE + FAILS_N1] === 1).length;
  return { score: online.length === 0 ? null : clusterScore(table, nodes), n1_failures };
}

/**
 * Describes a failure of one more node that the cluster could not survive in its current state. Returns null
 * if there is none.
 */
export function furtherLoss({ table, nodes }: MaintenanceModel): string | null {
  const redundancy = openRedundancy(table, readResidents(table), nodes, {
    only_online: true,
    skip_offline: true,
  });
  return isRedundant(redundancy) ? null : firstUnsurvivableLoss(redundancy);
}

/** Marks the nodes as offline, or as online again. */
export function setAway({ table }: MaintenanceModel, nodes: readonly number[], away: boolean): void {
  for (const node of nodes) table.offline[node] = away ? 1 : 0;
}

/**
 * Removes instances that are about to move from the placement rules, so that their old positions do not block
 * each other's moves.
 */
export function takeOff({ rules }: MaintenanceModel, instances: readonly number[]): void {
  if (rules !== null) for (const instance of instances) removed(rules, instance);
}

/** Undoes `takeOff` for an instance that stays on its current nodes after all. */
export function putBack({ rules, table }: MaintenanceModel, instance: number): void {
  if (rules !== null) placed(rules, instance, table.primary[instance]!, table.secondary[instance]!);
}

/**
 * Moves an instance to the given nodes without any checks. The caller has checked the capacity, or is moving
 * the instance back.
 */
export function relocate(
  { table, rules }: MaintenanceModel,
  instance: number,
  primary: number,
  secondary: number,
): void {
  takeOut(table, instance);
  const demand = table.demands[instance]!;
  addPrimary(table, primary, demand, commonLocations(table, primary, secondary));
  if (secondary >= 0) addSecondary(table, secondary, demand, primary);
  place(table, instance, primary, secondary);
  forget(table);
  if (rules !== null) placed(rules, instance, primary, secondary);
}

/**
 * Returns why an instance's primary and secondary cannot swap roles, or null if they can. Soft limits are
 * ignored.
 * @param live Whether the instance is migrated while it runs.
 */
export function swapRefusal(model: MaintenanceModel, instance: number, live: boolean): Refusal {
  const { table } = model;
  const demand = table.demands[instance]!;
  const [primary, secondary] = [table.primary[instance]!, table.secondary[instance]!];
  if (table.offline[secondary] === 1) return `its secondary ${nameOf(table, secondary)} is offline`;
  if (live && !mayMigrate(table, primary, secondary)) return refused(table, secondary, NO_MIGRATION);
  const before = mark(table);
  takeOut(table, instance);
  const failure = primaryFailure(table, secondary, demand, true);
  undoTo(table, before);
  if (failure !== FITS) return startRefusal(table, instance, secondary) ?? refused(table, secondary, failure);
  return startRefusal(table, instance, secondary) ?? ruleRefusal(model, instance, secondary, primary);
}

/**
 * Returns why an instance without a secondary cannot move to a node, or null if it can. Soft limits are
 * ignored.
 */
export function moveRefusal(model: MaintenanceModel, instance: number, node: number, live: boolean): Refusal {
  const { table } = model;
  if (live && !mayMigrate(table, table.primary[instance]!, node)) return refused(table, node, NO_MIGRATION);
  const failure = primaryFailure(table, node, table.demands[instance]!, true);
  if (failure !== FITS) return startRefusal(table, instance, node) ?? refused(table, node, failure);
  return startRefusal(table, instance, node) ?? ruleRefusal(model, instance, node, -1);
}

function startRefusal(table: Table, instance: number, node: number): Refusal {
  const refusal = whyCannotRun(table, guestAt(table, instance), node, ['storage', ...start_run_checks]);
  return refusal && `${nameOf(table, node)} ${refusal.text}`;
}

/**
 * Returns the node of the same group on which an instance without a secondary fits and adds least to the
 * score. Nodes that stay within their soft limits are preferred.
 * @param away The nodes to exclude.
 */
export function bestNode(
  model: MaintenanceModel,
  instance: number,
  away: ReadonlySet<number>,
  live: boolean,
): number | { readonly refused: string } {
  const { table } = model;
  const primary = table.primary[instance]!;
  return best(
    model,
    instance,
    away,
    (node, force) => {
      if (live && !mayMigrate(table, primary, node)) return NO_MIGRATION;
      return primaryFailure(table, node, table.demands[instance]!, force);
    },
    (node) => ({ primary: node, secondary: -1 }),
  );
}

/** Returns the node on which the instance's secondary replica adds least to the score. */
export function bestSecondary(
  model: MaintenanceModel,
  instance: number,
  away: ReadonlySet<number>,
): number | { readonly refused: string } {
  const { table } = model;
  const primary = table.primary[instance]!;
  return best(
    model,
    instance,
    new Set([...away, primary]),
    (node, force) => secondaryFailure(table, node, table.demands[instance]!, primary, force),
    (node) => ({ primary, secondary: node }),
  );
}

function best(
  model: MaintenanceModel,
  instance: number,
  away: ReadonlySet<number>,
  failureAt: (node: number, force: boolean) => number,
  nodesWith: (node: number) => { readonly primary: number; readonly secondary: number },
): number | { readonly refused: string } {
  const { table, nodes, rules } = model;
  const { cluster } = table;
  const old_primary = table.primary[instance]!;
  const group = cluster.nodes[old_primary]!.group;
  const candidates = nodes.filter(
    (node) => table.offline[node] === 0 && !away.has(node) && cluster.nodes[node]!.group === group,
  );
  const start = mark(table);
  takeOut(table, instance);
  const score = openScore(table, nodes);
  const reasons = new Map<string, number>();
  const missed = (why: string): void => {
    reasons.set(why, (reasons.get(why) ?? 0) + 1);
  };
  let chosen = -1;
  for (const force of [false, true]) {
    let least = Number.POSITIVE_INFINITY;
    for (const node of candidates) {
      const { primary, secondary } = nodesWith(node);
      if (primary === node && startRefusal(table, instance, node) !== null) continue;
      const failure = failureAt(node, force);
      if (failure !== FITS) {
        if (force) missed(failureName[failureOf(failure)]);
        continue;
      }
      if (rules !== null && breaksMore(rules, model.broken_before, instance, primary, secondary)) {
        if (force) missed('placement rules');
        continue;
      }
      const cost =
        scoreWith(table, score, instance, primary, secondary) +
        (rules === null ? 0 : penalty(rules, instance, primary, secondary));
      if (cost < least || (chosen < 0 && Number.isNaN(cost))) {
        least = cost;
        chosen = node;
      }
    }
    if (chosen >= 0) break;
  }
  undoTo(table, start);
  if (chosen >= 0) return chosen;
  const unable = candidates.map((node) => startRefusal(table, instance, node)).find(Boolean);
  if (unable && reasons.size === 0) return { refused: unable };
  const listed = [...reasons].map(([why, count]) => `${why}: ${count}`).join(', ');
  return {
    refused:
      candidates.length === 0
        ? 'no other node of its group is available'
        : `no node has enough capacity (${listed})`,
  };
}

/** Returns the score that results if a currently unplaced instance is put on the given nodes. */
function scoreWith(
  table: Table,
  score: RunningScore,
  instance: number,
  primary: number,
  secondary: number,
): number {
  const demand = table.demands[instance]!;
  const touched = secondary < 0 ? [primary] : [primary, secondary];
  const before = mark(table);
  for (const node of touched) leave(score, table, node);
  addPrimary(table, primary, demand, commonLocations(table, primary, secondary));
  if (secondary >= 0) addSecondary(table, secondary, demand, primary);
  for (const node of touched) enter(score, table, node);
  const with_it = currentScore(score);
  for (const node of touched) leave(score, table, node);
  undoTo(table, before);
  for (const node of touched) enter(score, table, node);
  return with_it;
}

function takeOut(table: Table, instance: number): void {
  const demand = table.demands[instance]!;
  const [primary, secondary] = [table.primary[instance]!, table.secondary[instance]!];
  removePrimary(table, primary, demand, commonLocations(table, primary, secondary));
  if (secondary >= 0) removeSecondary(table, secondary, demand, primary);
}

function ruleRefusal(
  { rules, broken_before }: MaintenanceModel,
  instance: number,
  primary: number,
  secondary: number,
): Refusal {
  if (rules === null || !breaksMore(rules, broken_before, instance, primary, secondary)) return null;
  return ruleFailures(rules, instance, primary, secondary)[0]!.text;
}

function refused(table: Table, node: number, failure: number): string {
  return `${nameOf(table, node)} does not have enough capacity (${failureName[failureOf(failure)]})`;
}

function nameOf(table: Table, node: number): string {
  return table.cluster.nodes[node]!.name;
}
