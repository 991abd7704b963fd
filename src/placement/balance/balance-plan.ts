/**
 * Plans the moves that would balance a live cluster, and weighs the gain of each against its cost. The gain
 * is the decrease of the score, which measures imbalance. The input is not changed.
 *
 * Each move is the best one that greedy balancing (balance.ts) finds. If it gains less than it costs, it is
 * skipped, and the search continues with the other instances.
 */

import { counted } from '../../text/quantities.ts';
import { troubledNodes } from '../can-run.ts';
import type { Named } from '../maintenance/maintenance-plan.ts';
import { howItMoves, mirrorKind, type PlacementCluster } from '../model/cluster.ts';
import { withOtherCpu } from '../model/same-cpu.ts';
import { clusterScore } from '../model/score.ts';
import { buildTable, cloneTable, type Table } from '../model/table.ts';
import { keepsRedundancy } from '../redundancy/keeps-redundancy.ts';
import { soundRules } from '../rules/table-rules.ts';
import {
  type BalanceOptions,
  balance,
  default_balance,
  movableOn,
  nodesOfGroup,
  type Step,
} from './balance.ts';
import { type ByLoad, findRelief, NodeLoads, type Relief } from './by-load.ts';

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
  /**
   * Adds the rules of by-load.ts. Only the first move of each group may then be made, because N+1 is not
   * checked for the others, which serve to estimate the total gain.
   */
  readonly by_load?: ByLoad;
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
  /** Set if the move relieves a busy node. Its gain may then be negative. */
  readonly relief?: Relief;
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
      const allowed =
        instance.devices === undefined && (request.allow_restart || howItMoves(instance) !== 'restarts');
      const kind = mirrorKind[instance.template];
      const may = kind === 'external' || (kind === 'internal' && howItMoves(instance) === 'migrates');
      return may && allowed && !instance.forthcoming ? [] : [index];
    }),
  );
  const { by_load } = request;
  const isSafe = (trial: Table): boolean =>
    !by_load || moves.length > 0 || keepsRedundancy(table, trial, nodesOfGroup(table, at), by_load.loss);
  if (by_load) {
    for (const index of heldByLoad(cluster, by_load)) fixed.add(index);
    const [movable, loads] = [movableOn(table, nodes, { fixed }), new NodeLoads(table, by_load)];
    const found = findRelief(table, nodes, movable, loads, isSafe);
    if (found !== null) {
      const move = { ...described(table, found.step, before), relief: found.relief };
      return { group, before, after: move.score, moves: [move], not_worth: 0 };
    }
    // Guests without any target would use up the moves that may be skipped.
    for (const index of movable) {
      const [secondary, guest] = [table.secondary[index]!, loads.ofGuest(index)];
      if (!(secondary < 0 ? nodes : [secondary]).some((node) => loads.canTake(node, guest))) fixed.add(index);
    }
  }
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
    const avoided = avoidedNodes(table, nodes, best.step, by_load);
    const { trial, step } = elsewhere(table, nodes, options, best.step, avoided) ?? best;
    const move = described(trial, step, score);
    const price =
      request.min_gain + (move.mib / 1024) * request.gain_per_gib + move.down_s * request.gain_per_down_s;
    const is_troubled = troubledNodes(table, step.instance).with_problem.has(step.primary);
    if (!(move.gain >= price) || is_troubled || avoided.has(step.primary) || !isSafe(trial)) {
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

/** Returns the instances that balancing by load leaves where they are. */
function heldByLoad({ instances }: PlacementCluster, { loads, resting }: ByLoad): readonly number[] {
  const rests = new Set(resting);
  return instances.flatMap((one, index) =>
    howItMoves(one) !== 'migrates' || loads[one.uuid] === undefined || rests.has(one.uuid) ? [index] : [],
  );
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
 * If `step` leads to an avoided node, returns the best other move of its instance. Otherwise returns null.
 */
function elsewhere(
  table: Table,
  nodes: readonly number[],
  options: BalanceOptions,
  step: Step,
  avoided: ReadonlySet<number>,
): Tried | null {
  if (step.old_secondary >= 0 || !avoided.has(step.primary)) return null;
  const fixed = new Set([...table.cluster.instances.keys()].filter((other) => other !== step.instance));
  const found = bestStep(
    table,
    nodes.filter((node) => !avoided.has(node)),
    { ...options, fixed },
  );
  return found && { ...found, step: { ...found.step, score: clusterScore(found.trial, nodes) } };
}

/**
 * Returns the nodes to which the step's instance should not move. Balancing is optional, so it does not
 * change a guest's CPU model if another node has the same model, and it does not make a node busy.
 */
function avoidedNodes(
  table: Table,
  nodes: readonly number[],
  { instance, old_primary }: Step,
  by_load: ByLoad | undefined,
): ReadonlySet<number> {
  const others = nodes.filter((node) => node !== old_primary);
  const unlike = withOtherCpu(table.cluster, instance, old_primary);
  const loads = by_load && new NodeLoads(table, by_load);
  return new Set([
    ...(others.some((node) => !unlike.has(node)) ? unlike : []),
    ...others.filter((node) => loads && !loads.canTake(node, loads.ofGuest(instance))),
  ]);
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

/** Returns the move to make next: the one that relieves the busiest node, or else the one that gains most. */
export function nextMove({ groups }: BalancePlan): PlannedMove | undefined {
  const urgency = ({ relief }: PlannedMove): number => relief?.from_ratio ?? 0;
  return groups
    .flatMap(({ moves }) => moves.slice(0, 1))
    .sort((a, b) => urgency(b) - urgency(a) || b.gain - a.gain)[0];
}

/** Says which load is the reason of a move. Returns null if the move is made for the score. */
export function reliefText({ instance, from, to, relief }: PlannedMove): string | null {
  if (relief === undefined) return null;
  const percent = (ratio: number): string => `${Math.round(100 * ratio)} %`;
  return `guests use ${percent(relief.from_ratio)} of the CPUs of ${from.name} and ${percent(relief.to_ratio)} of those of ${to.name}, and ${instance.name} uses ${relief.cpu_cores.toFixed(1)} CPUs`;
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
