/**
 * Plans the moves that would balance a live cluster, and weighs the gain of each against its cost. The gain
 * is the decrease of the score, which measures imbalance. The input is not changed.
 *
 * Each move is the best one that greedy balancing (balance.ts) finds. If it gains less than it costs, it is
 * skipped, and the search continues with the other instances.
 */

import { counted } from '../../text/quantities.ts';
import type { Named } from '../maintenance/maintenance-plan.ts';
import { howItMoves, mirrorKind, type PlacementCluster } from '../model/cluster.ts';
import { troubledNodes } from '../model/obstacles.ts';
import { withOtherCpu } from '../model/same-cpu.ts';
import { clusterScore } from '../model/score.ts';
import { buildTable, cloneTable, type Table } from '../model/table.ts';
import { soundRules } from '../rules/table-rules.ts';
import { type BalanceOptions, balance, default_balance, nodesOfGroup, type Step } from './balance.ts';

export interface BalancePlanRequest {
  /** The UUID of the group to balance, or null for all groups. */
  readonly group: string | null;
  /** The maximum number of moves in each group. */
  readonly max_moves: number;
  /** The minimum by which every move must improve the score. */
  readonly min_gain: number;
  /** The additional gain that a move needs for each GiB that it copies, and for each second of downtime. */
  readonly gain_per_gib: number;
  readonly gain_per_down_s: number;
  /**
   * If false, only instances that need no restart are moved: those that are stopped or can be migrated live.
   */
  readonly allow_restart: boolean;
  /** The number of CPUs that each instance keeps busy, by uuid. An instance that is not named counts as 1. */
  readonly cpu_load?: Readonly<Record<string, number>>;
  /** The UUIDs of the nodes to exclude from balancing. They do not count towards the score either. */
  readonly left_out?: readonly string[];
}

export interface PlannedMove {
  readonly instance: Named;
  readonly from: Named;
  readonly to: Named;
  readonly gain: number;
  /** The score of the group after the move. */
  readonly score: number;
  /** The amount of data that is sent over the network, which is the memory of a migrated guest. */
  readonly mib: number;
  /** The instance's estimated downtime. The brief pause of a live migration counts as 0. */
  readonly down_s: number;
}

export interface GroupBalance {
  readonly group: Named;
  readonly before: number;
  readonly after: number;
  readonly moves: readonly PlannedMove[];
  /** The number of moves that were skipped, mostly because they gain less than they cost. */
  readonly not_worth: number;
}

export interface BalancePlan {
  readonly groups: readonly GroupBalance[];
}

/**
 * The assumed downtime of any guest that cannot be migrated, and must be stopped and started on another node.
 */
const restart_s = 40;
/** Planning stops after this many instances have been skipped. */
const max_skipped = 20;

function withCpuLoad(cluster: PlacementCluster, cpu_load: BalancePlanRequest['cpu_load']): PlacementCluster {
  if (cpu_load === undefined) return cluster;
  const instances = cluster.instances.map((instance) => {
    const { utilisation, uuid } = instance;
    return { ...instance, utilisation: { ...utilisation, cpu: cpu_load[uuid] ?? utilisation.cpu } };
  });
  return { ...cluster, instances };
}

export function balancePlan(given: PlacementCluster, request: BalancePlanRequest): BalancePlan {
  const cluster = withCpuLoad(given, request.cpu_load);
  const groups = cluster.groups.flatMap(({ name, uuid }, at) =>
    request.group === null || request.group === uuid ? [{ at, named: { name, uuid } }] : [],
  );
  return { groups: groups.map(({ at, named }) => balanceGroup(cluster, at, named, request)) };
}

function balanceGroup(
  cluster: PlacementCluster,
  at: number,
  group: Named,
  request: BalancePlanRequest,
): GroupBalance {
  let table = buildTable(cluster, { rules: soundRules(cluster) });
  const isLeftOut = (node: number): boolean =>
    request.left_out?.includes(cluster.nodes[node]?.uuid ?? '') ?? false;
  const nodes = nodesOfGroup(table, at).filter((node) => !isLeftOut(node));
  const before = clusterScore(table, nodes);
  const moves: PlannedMove[] = [];
  // The instances that must not move. A mirrored instance may only swap roles with its secondary, and only by
  // live migration, because its replica is kept in sync only while it runs.
  const fixed = new Set(
    cluster.instances.flatMap((instance, index) => {
      if (isLeftOut(table.primary[index]!) || isLeftOut(table.secondary[index]!)) return [index];
      const allowed = request.allow_restart || howItMoves(instance) !== 'restarts';
      const kind = mirrorKind[instance.template];
      const may = kind === 'external' || (kind === 'internal' && howItMoves(instance) === 'migrates');
      return may && allowed && !instance.forthcoming ? [] : [index];
    }),
  );
  let score = before;
  let not_worth = 0;
  while (moves.length < request.max_moves && not_worth < max_skipped) {
    const options: BalanceOptions = {
      ...default_balance,
      disk_moves: false,
      max_moves: 1,
      min_gain: 0,
      fixed,
    };
    const best = bestStep(table, nodes, options);
    if (best === null) break;
    const { trial, step } = onSameCpu(table, nodes, options, best.step) ?? best;
    const move = described(trial, step, score);
    const price =
      request.min_gain + (move.mib / 1024) * request.gain_per_gib + move.down_s * request.gain_per_down_s;
    const is_troubled = troubledNodes(cluster, step.instance).with_problem.has(step.primary);
    if (!(move.gain >= price) || is_troubled || leavesItsCpu(table, nodes, step)) {
      fixed.add(step.instance);
      not_worth += 1;
      continue;
    }
    moves.push(move);
    score = move.score;
    table = trial;
  }
  return { group, before, after: score, moves, not_worth };
}

interface Tried {
  /** A copy of the cluster model in which the step has been made. */
  readonly trial: Table;
  readonly step: Step;
}

function bestStep(table: Table, nodes: readonly number[], options: BalanceOptions): Tried | null {
  const trial = cloneTable(table);
  const step = balance(trial, nodes, options).next().value;
  return step === undefined ? null : { trial, step };
}

/**
 * If `step` would give the guest a different CPU model, returns the best move of that instance that keeps the
 * model. Otherwise returns null.
 */
function onSameCpu(
  table: Table,
  nodes: readonly number[],
  options: BalanceOptions,
  step: Step,
): Tried | null {
  if (step.old_secondary >= 0 || !leavesItsCpu(table, nodes, step)) return null;
  const unlike = withOtherCpu(table.cluster, step.instance, step.old_primary);
  const fixed = new Set([...table.cluster.instances.keys()].filter((other) => other !== step.instance));
  const found = bestStep(
    table,
    nodes.filter((node) => !unlike.has(node)),
    { ...options, fixed },
  );
  return found && { ...found, step: { ...found.step, score: clusterScore(found.trial, nodes) } };
}

/**
 * Returns whether the step changes the guest's CPU model although another node has the same model. Balancing
 * is optional, so it avoids such moves.
 */
function leavesItsCpu({ cluster }: Table, nodes: readonly number[], step: Step): boolean {
  const unlike = withOtherCpu(cluster, step.instance, step.old_primary);
  return unlike.has(step.primary) && nodes.some((node) => node !== step.old_primary && !unlike.has(node));
}

function described(table: Table, step: Step, before: number): PlannedMove {
  const { instances, nodes } = table.cluster;
  const instance = instances[step.instance]!;
  const { name, uuid, memory_mib } = instance;
  const how = howItMoves(instance);
  const named = (node: number): Named => ({ name: nodes[node]!.name, uuid: nodes[node]!.uuid });
  return {
    instance: { name, uuid },
    from: named(step.old_primary),
    to: named(step.primary),
    gain: before - step.score,
    score: step.score,
    mib: how === 'migrates' ? memory_mib : 0,
    down_s: how === 'restarts' ? restart_s : 0,
  };
}

/** Formats the plan as lines of text for display. */
export function balanceLines({ groups }: BalancePlan): readonly string[] {
  return groups.flatMap(({ group, before, after, moves, not_worth }) => [
    `group ${group.name}: score ${before.toFixed(8)}${moves.length === 0 ? ', nothing to do' : ` -> ${after.toFixed(8)} in ${counted(moves.length, 'move')}`}${not_worth === 0 ? '' : `; skipped ${counted(not_worth, 'move')} with more cost than gain`}`,
    ...moves.map(
      ({ instance, from, to, gain, mib, down_s }) =>
        `  ${instance.name} ${from.name} -> ${to.name}: gains ${gain.toFixed(8)}${mib === 0 ? '' : `, sends ${mib} MiB`}${down_s === 0 ? '' : `, downtime about ${down_s} s`}`,
    ),
  ]);
}
