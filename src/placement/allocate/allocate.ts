/**
 * Chooses the node, or pair of nodes, for a new instance. A candidate must have enough free capacity, satisfy
 * the instance policy of its group, and keep the cluster N+1 redundant. The candidate that gives the lowest
 * cluster score, which measures imbalance, wins. The "table" is the working model of the nodes' resources and
 * of where the instances are.
 *
 * As in Ganeti's placement tools (htools), all candidates are tried, the rejected ones are counted by reason,
 * and the last candidate wins a tie.
 */

import type { PlacementFailure, PlacementInstance } from '../model/cluster.ts';
import { ascending, leastIndex } from '../model/near-ties.ts';
import { instanceBreach, policyAt } from '../model/policy.ts';
import {
  addPrimary,
  addSecondary,
  addSized,
  commonLocations,
  type Demand,
  FITS,
  failureOf,
  losesReserve,
  place,
  primaryFailure,
  secondaryFailure,
  type Table,
} from '../model/table.ts';
import {
  type Outlook,
  openOutlook,
  openRedundancy,
  type RedundancyOptions,
  staysRedundant,
} from '../redundancy/redundancy.ts';
import { moveIn, type Residents, readResidents, residentOf } from '../redundancy/residents.ts';
import { openGate, type RuleGate } from '../rules/rule-gate.ts';
import {
  exactPairScore,
  exactSingleScores,
  openBase,
  openPairs,
  type PairScores,
  pairScore,
  singleScores,
} from './allocation-score.ts';

/** The failure reasons, in the order in which messages list them. */
export const failure_order: readonly PlacementFailure[] = [
  'memory',
  'disk',
  'cpu',
  'n1',
  'tags',
  'migration',
  'disk-count',
  'spindles',
  'rules',
  'internal',
];

/** How many candidates failed for each reason. */
export type FailureCounts = ReadonlyMap<PlacementFailure, number>;

export interface AllocationOptions {
  /** Whether to ignore the soft limits of the primary node, such as its ratio of virtual CPUs. */
  readonly force: boolean;
  /** Whether the cluster must remain N+1 redundant, so that it survives the failure of any one node. */
  readonly capacity_checks: boolean;
  readonly redundancy?: RedundancyOptions;
}

export interface Wanted {
  /**
   * The instance's index in the table and in the placement rules. It is -1 for a hypothetical instance that
   * is only a size and may be placed many times.
   */
  readonly index: number;
  readonly instance: PlacementInstance;
  readonly demand: Demand;
}

export interface Solution {
  readonly primary: number;
  /** The index of the secondary node, or -1 if there is none. */
  readonly secondary: number;
  readonly score: number;
}

export interface Allocation {
  readonly failures: FailureCounts;
  readonly successes: number;
  readonly solution: Solution | null;
  /** Messages about some of the placement rules that caused nodes to be rejected. */
  readonly reasons: readonly string[];
}

/** The working state of a cluster while instances are placed on it one at a time. */
export interface Placing {
  readonly table: Table;
  readonly residents: Residents;
  /** The indexes of the nodes that count towards the score, in ascending order. */
  readonly nodes: readonly number[];
}

export function openPlacing(table: Table): Placing {
  return {
    table,
    residents: readResidents(table),
    nodes: Array.from({ length: table.node_count }, (_, node) => node),
  };
}

/**
 * The primary nodes to try, and the secondary nodes to try with each. `secondariesOf` is null if the instance
 * needs no secondary.
 */
export interface Candidates {
  readonly primaries: readonly number[];
  readonly secondariesOf: ((primary: number) => readonly number[]) | null;
}

/** Tries all candidates and returns the best one, without changing the table. */
export function allocate(
  placing: Placing,
  wanted: Wanted,
  candidates: Candidates,
  options: AllocationOptions,
): Allocation {
  const { secondariesOf, primaries } = candidates;
  return secondariesOf === null
    ? allocateSingle(placing, wanted, primaries, options)
    : allocatePair(placing, wanted, primaries, secondariesOf, options);
}

/**
 * Places the instance on the nodes of the solution. If the instance has an index in the table, its new nodes
 * are recorded there too.
 */
export function settle(placing: Placing, wanted: Wanted, solution: Solution): void {
  const { table, residents } = placing;
  const { primary, secondary } = solution;
  addPrimary(table, primary, wanted.demand, commonLocations(table, primary, secondary));
  if (secondary >= 0) addSecondary(table, secondary, wanted.demand, primary);
  moveIn(residents, primary, residentOf(wanted.instance, wanted.demand, secondary, wanted.index));
  if (wanted.index >= 0) place(table, wanted.index, primary, secondary);
  else addSized(table, primary, wanted.instance);
}

type Counts = Map<PlacementFailure, number>;

function count(failures: Counts, failure: PlacementFailure, by: number): void {
  if (by > 0) failures.set(failure, (failures.get(failure) ?? 0) + by);
}

/** Defers the N+1 analysis until a candidate has passed all other checks. */
function lazyOutlook(placing: Placing, options: AllocationOptions): () => Outlook {
  let outlook: Outlook | null = null;
  return () => {
    outlook ??= openOutlook(
      openRedundancy(placing.table, placing.residents, placing.nodes, options.redundancy),
    );
    return outlook;
  };
}

/** Returns a function that calls `make` on first use, and delegates to the result. */
function lazily(make: () => (node: number) => number): (node: number) => number {
  let made: ((node: number) => number) | null = null;
  return (node) => {
    made ??= make();
    return made(node);
  };
}

/** Returns why a node cannot be the primary with any secondary, or null if it can be the primary. */
function primaryRefusal(
  table: Table,
  node: number,
  wanted: Wanted,
  force: boolean,
  breachAt: (node: number) => PlacementFailure | null,
  gate: RuleGate | null,
): PlacementFailure | null {
  const breach = breachAt(node) ?? gate?.primaryRefusal(node) ?? null;
  if (breach !== null) return breach;
  const failure = primaryFailure(table, node, wanted.demand, force);
  return failure === FITS ? null : failureOf(failure);
}

/**
 * Returns a function that gives the instance policy violation on a node, or null. Results are cached by
 * group.
 */
function policyBreaches(
  table: Table,
  instance: PlacementInstance,
): (node: number) => PlacementFailure | null {
  const known = new Map<number, PlacementFailure | null>();
  return (node) => {
    const exclusive = table.exclusive[node] === 1;
    const key = table.cluster.nodes[node]!.group * 2 + (exclusive ? 1 : 0);
    let breach = known.get(key);
    if (breach === undefined) {
      breach = instanceBreach(instance, policyAt(table.cluster, node), exclusive)?.failure ?? null;
      known.set(key, breach);
    }
    return breach;
  };
}

function allocateSingle(
  placing: Placing,
  wanted: Wanted,
  targets: readonly number[],
  options: AllocationOptions,
): Allocation {
  const { table } = placing;
  const failures: Counts = new Map();
  const breachAt = policyBreaches(table, wanted.instance);
  const gate = openGate(table, wanted);
  const fitting = targets.filter((node) => {
    const refusal = primaryRefusal(table, node, wanted, options.force, breachAt, gate);
    if (refusal !== null) count(failures, refusal, 1);
    return refusal === null;
  });
  const base = openBase(table, placing.nodes);
  const scores = singleScores(base, fitting, wanted.demand);
  if (gate !== null) for (const [index, node] of fitting.entries()) scores[index]! += gate.penalty(node, -1);
  const exactScoreOn = lazily(() => {
    const exact = exactSingleScores(base, wanted.demand);
    return gate === null ? exact : (node) => exact(node) + gate.penalty(node, -1);
  });
  const outlook = lazyOutlook(placing, options);
  const added = residentOf(wanted.instance, wanted.demand, -1, wanted.index);
  const best = firstGood(
    scores,
    (index) => exactScoreOn(fitting[index]!),
    (index) => !options.capacity_checks || staysRedundant(outlook(), added, fitting[index]!),
    // Compute the exact score of every tied node. The choice must match that of the htools, whose rounding
    // differs even between identical nodes.
    false,
  );
  count(failures, 'n1', best.dropped);
  return {
    failures,
    successes: fitting.length - best.dropped,
    solution:
      best.index === -1 ? null : { primary: fitting[best.index]!, secondary: -1, score: scores[best.index]! },
    reasons: gate?.reasons() ?? [],
  };
}

function allocatePair(
  placing: Placing,
  wanted: Wanted,
  primaries: readonly number[],
  secondariesOf: (primary: number) => readonly number[],
  options: AllocationOptions,
): Allocation {
  const { table } = placing;
  const { demand, instance } = wanted;
  const failures: Counts = new Map();
  const breachAt = policyBreaches(table, instance);
  const gate = openGate(table, wanted);
  const fitting: number[] = [];
  for (const primary of primaries) {
    const refusal = primaryRefusal(table, primary, wanted, options.force, breachAt, gate);
    if (refusal === null) fitting.push(primary);
    else count(failures, refusal, secondariesOf(primary).length);
  }
  const pairs = openPairs(
    openBase(table, placing.nodes),
    fitting,
    distinctSecondaries(table, fitting, secondariesOf),
    demand,
  );
  const outlook = lazyOutlook(placing, options);
  // Most limits of a secondary are the same with every primary, so they are checked once for each node.
  const able = table.cluster.nodes.map(
    (_, node) => secondaryFailure(table, node, demand, node, false) === FITS,
  );
  let successes = 0;
  const solutions: Solution[] = [];
  for (const primary of fitting) {
    const found = bestSecondary(
      placing,
      wanted,
      pairs,
      primary,
      secondariesOf(primary),
      able,
      failures,
      gate,
      (secondary) => {
        if (!options.capacity_checks) return true;
        return staysRedundant(outlook(), residentOf(instance, demand, secondary, wanted.index), primary);
      },
    );
    successes += found.successes;
    if (found.solution !== null) solutions.push(found.solution);
  }
  const best = leastIndex(
    solutions.map(({ score }) => score),
    (index) => exactScoreOf(pairs, gate, solutions[index]!.primary, solutions[index]!.secondary),
  );
  return { failures, successes, solution: solutions[best] ?? null, reasons: gate?.reasons() ?? [] };
}

function exactScoreOf(pairs: PairScores, gate: RuleGate | null, primary: number, secondary: number): number {
  const score = exactPairScore(pairs, primary, secondary);
  return gate === null ? score : score + gate.penalty(primary, secondary);
}

function distinctSecondaries(
  { node_count }: Table,
  primaries: readonly number[],
  secondariesOf: (primary: number) => readonly number[],
): readonly number[] {
  const seen = new Uint8Array(node_count);
  for (const primary of primaries) for (const secondary of secondariesOf(primary)) seen[secondary] = 1;
  return [...seen.keys()].filter((node) => seen[node] === 1);
}

function bestSecondary(
  { table }: Placing,
  { demand }: Wanted,
  pairs: PairScores,
  primary: number,
  secondaries: readonly number[],
  able: readonly boolean[],
  failures: Counts,
  gate: RuleGate | null,
  isGood: (secondary: number) => boolean,
): { readonly successes: number; readonly solution: Solution | null } {
  const fitting: number[] = [];
  const scores: number[] = [];
  for (const secondary of secondaries) {
    const fits = able[secondary] && !losesReserve(table, secondary, demand, primary);
    const failure = fits ? FITS : secondaryFailure(table, secondary, demand, primary, false);
    if (gate?.refusesPair(primary, secondary) === true) {
      count(failures, 'rules', 1);
    } else if (failure === FITS) {
      fitting.push(secondary);
      const score = pairScore(pairs, primary, secondary);
      scores.push(gate === null ? score : score + gate.penalty(primary, secondary));
    } else {
      count(failures, failureOf(failure), 1);
    }
  }
  const best = firstGood(
    scores,
    (index) => exactScoreOf(pairs, gate, primary, fitting[index]!),
    (index) => isGood(fitting[index]!),
  );
  count(failures, 'n1', best.dropped);
  return {
    successes: fitting.length - best.dropped,
    solution:
      best.index === -1 ? null : { primary, secondary: fitting[best.index]!, score: scores[best.index]! },
  };
}

/**
 * Returns the index of the best candidate that passes `isGood`, in the order of {@link ascending}, or -1.
 * `dropped` counts the better candidates that failed `isGood`.
 */
function firstGood(
  scores: ArrayLike<number>,
  exactAt: (index: number) => number,
  isGood: (index: number) => boolean,
  one_for_all = true,
): { readonly index: number; readonly dropped: number } {
  let dropped = 0;
  for (const index of ascending(scores, exactAt, one_for_all)) {
    if (isGood(index)) return { index, dropped };
    dropped += 1;
  }
  return { index: -1, dropped };
}
