/**
 * The rules of automatic balancing by measured load. A busy node gives a guest to a clearly less busy one,
 * and moves that only improve the score must leave their target clearly below busy. The two kinds of move
 * therefore cannot undo each other, and they come to an end under steady load.
 *
 * The load is not made a part of the score, as it is in a manual run. The score ignores the number of a
 * node's CPUs in that metric, and one overloaded node hardly changes the score of a large group.
 *
 * The load is given for several consecutive periods, and a condition must hold in each of them. That is why
 * short peaks move nothing.
 */

import { troubledNodes } from '../can-run.ts';
import { FAILOVER, FAILOVER_TO_ANY, tryMove } from '../model/moves.ts';
import { withOtherCpu } from '../model/same-cpu.ts';
import { clusterScore, countPairs, pairsBeyondOne, rulePenalty } from '../model/score.ts';
import { cloneTable, FITS, LOCATION_SCORE, mark, STRIDE, type Table, undoTo } from '../model/table.ts';
import type { Loss } from '../redundancy/redundancy-model.ts';
import type { Step } from './balance.ts';

export const load_periods = 5;

/**
 * The CPUs that each guest kept busy in each period, by UUID. Guests with gaps in their samples are absent.
 */
export type PeriodLoads = Readonly<Record<string, readonly number[]>>;

export interface ByLoad {
  readonly loads: PeriodLoads;
  /** A node is busy if its guests use more than this fraction of its CPUs. */
  readonly busy_ratio: number;
  /** The UUIDs of the instances that must stay, because they were moved recently. */
  readonly resting: readonly string[];
  /** The failure for which admission reserves capacity. */
  readonly loss: Loss;
}

/** The mean loads before a move that relieves a busy node. */
export interface Relief {
  readonly from_ratio: number;
  readonly to_ratio: number;
  readonly cpu_cores: number;
}

/** A load is clearly below another if it is at most this fraction of it. The gap absorbs noise. */
const clearly_below = 0.85;
/** A guest that uses less is not worth a migration. */
const min_cpu_cores = 0.1;
/** These bound the checks that look at the whole group, for one guest and for one plan. */
const max_checks_per_guest = 3;
const max_checks = 20;

const mean = (values: readonly number[]): number => values.reduce((sum, one) => sum + one) / values.length;

/** The fractions of their CPUs that the nodes' guests use, with the guests where the table has them. */
export class NodeLoads {
  readonly #table: Table;
  readonly #by_load: ByLoad;
  /** By node and period. */
  readonly #measured: readonly number[][];
  /** By node: the most that its guests without measurements can use. It counts only against a target. */
  readonly #unknown: Float64Array;

  constructor(table: Table, by_load: ByLoad) {
    this.#table = table;
    this.#by_load = by_load;
    this.#measured = table.cluster.nodes.map(() => new Array<number>(load_periods).fill(0));
    this.#unknown = new Float64Array(table.node_count);
    for (const [at, { uuid, status, vcpus }] of table.cluster.instances.entries()) {
      if (status !== 'running') continue;
      const node = table.primary[at]!;
      const load = by_load.loads[uuid];
      if (load === undefined) this.#unknown[node]! += vcpus / table.total_cpus[node]!;
      for (const [period, cores] of load?.entries() ?? [])
        this.#measured[node]![period]! += cores / table.total_cpus[node]!;
    }
  }

  ofNode(node: number): readonly number[] {
    return this.#measured[node]!;
  }

  /** The CPUs that an instance uses. It must have measurements. */
  ofGuest(instance: number): readonly number[] {
    return this.#by_load.loads[this.#table.cluster.instances[instance]!.uuid]!;
  }

  isBusy(node: number): boolean {
    return this.ofNode(node).every((ratio) => ratio > this.#by_load.busy_ratio);
  }

  /** Whether the node, with this guest added, is clearly less busy than `other`, or else than a busy node. */
  canTake(node: number, guest: readonly number[], other?: number): boolean {
    return this.ofNode(node).every((ratio, period) => {
      const limit = other === undefined ? this.#by_load.busy_ratio : this.ofNode(other)[period]!;
      return (
        ratio + this.#unknown[node]! + guest[period]! / this.#table.total_cpus[node]! <= clearly_below * limit
      );
    });
  }
}

interface Candidate {
  readonly instance: number;
  readonly to: number;
  /** The load of the busier one of the two nodes after the move. */
  readonly peak: number;
}

/** Returns the moves of one guest that would relieve its node. `targets` gives their order. */
function candidatesOf(
  table: Table,
  loads: NodeLoads,
  targets: readonly number[],
  instance: number,
): readonly Candidate[] {
  const [from, secondary] = [table.primary[instance]!, table.secondary[instance]!];
  const guest = loads.ofGuest(instance);
  if (guest.some((cores) => cores < min_cpu_cores)) return [];
  const open = targets.filter((to) => (secondary < 0 || to === secondary) && loads.canTake(to, guest, from));
  if (open.length === 0) return [];
  const unlike = withOtherCpu(table.cluster, instance, from);
  const { with_problem } = troubledNodes(table, instance);
  const after = (node: number, cores: number): number =>
    mean(loads.ofNode(node)) + cores / table.total_cpus[node]!;
  const left = after(from, -mean(guest));
  return open
    .filter((to) => !unlike.has(to) && !with_problem.has(to))
    .map((to) => ({ instance, to, peak: Math.max(left, after(to, mean(guest))) }));
}

/** The penalty for soft rules and desired locations. `tryMove` checks only the hard rules. */
const softPenalty = (table: Table, nodes: readonly number[]): number =>
  nodes.reduce((sum, node) => sum + table.state[node * STRIDE + LOCATION_SCORE]!, rulePenalty(table));

/**
 * Returns the move that best relieves the busiest node that can be relieved, or null if there is none.
 * @param movable The instances that may move. All of them have measurements.
 * @param isSafe The last check of the table after a move, which may be slow.
 */
export function findRelief(
  table: Table,
  nodes: readonly number[],
  movable: readonly number[],
  loads: NodeLoads,
  isSafe: (trial: Table) => boolean,
): { readonly step: Step; readonly relief: Relief } | null {
  const ratioOf = (node: number): number => mean(loads.ofNode(node));
  const online = nodes.filter((node) => table.offline[node] === 0).sort((a, b) => ratioOf(a) - ratioOf(b));
  const guests = Map.groupBy(movable, (instance) => table.primary[instance]!);
  const exclusions = (of: Table): number => pairsBeyondOne(countPairs(of, online));
  const trial = cloneTable(table);
  const start = mark(trial);
  const refused: number[] = [];
  for (const from of online.filter((node) => loads.isBusy(node)).reverse()) {
    const candidates = (guests.get(from) ?? []).flatMap((one) => candidatesOf(table, loads, online, one));
    for (const { instance, to } of candidates.sort((a, b) => a.peak - b.peak)) {
      if (refused.length >= max_checks) return null;
      if (refused.filter((one) => one === instance).length >= max_checks_per_guest) continue;
      undoTo(trial, start);
      const old_secondary = table.secondary[instance]!;
      const [kind, target] = old_secondary < 0 ? ([FAILOVER_TO_ANY, to] as const) : ([FAILOVER, -1] as const);
      if (tryMove(trial, instance, kind, target, false) !== FITS) continue;
      if (softPenalty(trial, [from, to]) > softPenalty(table, [from, to])) continue;
      if (exclusions(trial) > exclusions(table) || !isSafe(trial)) {
        refused.push(instance);
        continue;
      }
      const [secondary, score] = [trial.secondary[instance]!, clusterScore(trial, nodes)];
      return {
        step: { instance, kind, target, old_primary: from, old_secondary, primary: to, secondary, score },
        relief: {
          from_ratio: ratioOf(from),
          to_ratio: ratioOf(to),
          cpu_cores: mean(loads.ofGuest(instance)),
        },
      };
    }
  }
  return null;
}
