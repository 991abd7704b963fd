/**
 * Computes the score that a set of nodes would have with one more instance, for every candidate node or pair
 * of nodes, without placing the instance. The score is a weighted sum of metrics, as in Ganeti's htools, and
 * a lower one means better balance.
 *
 * The effects on the primary and on the secondary are independent, except for the memory that the secondary
 * reserves for the primary. So the changes to each node are computed once for each role, and scoring a pair
 * takes only a few additions and square roots. Identical nodes get scores that are equal to the last bit.
 */
import { metricAt, metricCount, metrics, metricValues, nodeValue, weightedSum } from '../model/score.ts';
import {
  addPrimary,
  addSecondary,
  commonLocations,
  type Demand,
  mark,
  PRIMARIES,
  RESERVED_MEMORY,
  SECONDARIES,
  STRIDE,
  type Table,
  unallocatedMemory,
  undoTo,
} from '../model/table.ts';

const at = (name: string): number => metrics.findIndex((metric) => metric.name === name);
/**
 * These three metrics depend on the memory that the secondary reserves for the primary, so they are computed
 * for each pair.
 */
const N1_COUNT = at('n1_cnt');
const RESERVED_CV = at('reserved_mem_cv');
const RESERVED_TOTAL = at('reserved_mem_rtotal');
const LOCATIONS = at('location_score');
const PAIRS = metrics.findIndex((metric) => metric.kind === 'pairs');
const sums = metrics.flatMap(({ kind, of }, metric) =>
  kind === 'sum' && of === 'online' && metric !== N1_COUNT && metric !== RESERVED_TOTAL ? [metric] : [],
);

/** The statistics of the nodes without the new instance. They stay valid until a node changes. */
export interface AllocationBase {
  readonly table: Table;
  readonly nodes: readonly number[];
  readonly online_count: number;
  readonly metric_count: number;
  readonly weights: Float64Array;
  /** The metrics that are standard deviations, except `reserved_mem_cv`, which is computed for each pair. */
  readonly deviations: readonly number[];
  /**
   * For each metric: the mean over the online nodes (0 for metrics that are sums), the sum of the differences
   * from it, and the sum of their squares.
   */
  readonly centre: Float64Array;
  readonly sum: Float64Array;
  readonly square: Float64Array;
  /** The value of each metric on each online node, at index `node × metrics + metric`. */
  readonly values: Float64Array;
  /** The weighted sum of the metrics of offline nodes, which no allocation changes. */
  readonly fixed: number;
  /**
   * The number of primary instances with each exclusion tag in each location (a failure domain, such as a
   * rack), at index `location × tags + tag`. Instances that share an exclusion tag should be kept apart.
   */
  readonly pairs: Int32Array;
}

/** @param nodes The indexes of the nodes to score, in ascending order. */
export function openBase(table: Table, nodes: readonly number[]): AllocationBase {
  const online = nodes.filter((node) => table.offline[node] === 0);
  const metric_count = metricCount(table);
  const weights = new Float64Array(metric_count).map((_, metric) => metricAt(metric).weight);
  const values = new Float64Array(table.node_count * metric_count);
  const centre = new Float64Array(metric_count);
  const sum = new Float64Array(metric_count);
  const square = new Float64Array(metric_count);
  for (const node of online) {
    for (let metric = 0; metric < metric_count; metric++) {
      if (metricAt(metric).of === 'online')
        values[node * metric_count + metric] = nodeValue(table, metric, node);
    }
  }
  for (let metric = 0; metric < metric_count; metric++) {
    const { kind, of } = metricAt(metric);
    if (kind === 'pairs' || of === 'offline') continue;
    let total = 0;
    for (const node of online) total += values[node * metric_count + metric]!;
    centre[metric] = kind === 'cv' ? total / Math.max(1, online.length) : 0;
    for (const node of online) {
      const off = values[node * metric_count + metric]! - centre[metric]!;
      sum[metric]! += off;
      square[metric]! += off * off;
    }
  }
  let fixed = 0;
  for (const node of nodes) {
    if (table.offline[node] === 0) continue;
    for (let metric = 0; metric < metric_count; metric++) {
      if (metricAt(metric).of === 'offline') fixed += weights[metric]! * nodeValue(table, metric, node);
    }
  }
  return {
    table,
    nodes,
    online_count: online.length,
    metric_count,
    weights,
    deviations: [...weights.keys()].filter(
      (metric) => metricAt(metric).kind === 'cv' && metric !== RESERVED_CV,
    ),
    centre,
    sum,
    square,
    values,
    fixed,
    pairs: countPairs(table, online),
  };
}

function countPairs(table: Table, nodes: readonly number[]): Int32Array {
  const { location_count, exclusion_names, locations } = table.tags;
  const tag_count = exclusion_names.length;
  const pairs = new Int32Array(location_count * tag_count);
  if (pairs.length === 0) return pairs;
  for (const node of nodes) {
    for (const location of locations[node]!) {
      for (let tag = 0; tag < tag_count; tag++) {
        pairs[location * tag_count + tag]! += table.real_tag_counts[node * tag_count + tag]!;
      }
    }
  }
  return pairs;
}

/** How the new instance would change the metrics of one node. */
interface Change {
  /** For each standard deviation metric: the change to the sum, and the change to the sum of squares. */
  readonly sum: number[];
  readonly square: number[];
  /** The weighted change to the metrics that are sums over all nodes. */
  total: number;
  /**
   * The node's `n1_cnt` metric after the instance is added: the number of its instances if it fails N+1, and
   * otherwise 0.
   */
  readonly failing: number;
}

function changeOf(base: AllocationBase, node: number): Change {
  const { table, values, centre } = base;
  const row = node * base.metric_count;
  const change: Change = {
    sum: new Array<number>(base.metric_count).fill(0),
    square: new Array<number>(base.metric_count).fill(0),
    total: 0,
    failing: nodeValue(table, N1_COUNT, node),
  };
  for (const metric of base.deviations) {
    const before = values[row + metric]! - centre[metric]!;
    const after = nodeValue(table, metric, node) - centre[metric]!;
    change.sum[metric] = after - before;
    change.square[metric] = after * after - before * before;
  }
  for (const metric of sums) {
    change.total += base.weights[metric]! * (nodeValue(table, metric, node) - values[row + metric]!);
  }
  return change;
}

function primaryChange(base: AllocationBase, node: number, demand: Demand): Change {
  const { table } = base;
  const start = mark(table);
  addPrimary(table, node, demand, 0);
  const change = changeOf(base, node);
  undoTo(table, start);
  change.total += base.weights[PAIRS]! * newPairs(base, node, demand);
  return change;
}

/**
 * Counts the combinations of a location of the node and an exclusion tag of the instance that another
 * instance already has.
 */
function newPairs({ table, pairs }: AllocationBase, node: number, demand: Demand): number {
  if (pairs.length === 0 || demand.forthcoming) return 0;
  const tag_count = table.tags.exclusion_names.length;
  let met = 0;
  for (const location of table.tags.locations[node]!) {
    for (const tag of demand.exclusion) if (pairs[location * tag_count + tag]! > 0) met += 1;
  }
  return met;
}

/** Returns the change on a secondary node, excluding the memory that it reserves for the primary. */
function secondaryChange(base: AllocationBase, node: number, demand: Demand): Change {
  const { table } = base;
  const start = mark(table);
  addSecondary(table, node, { ...demand, reserves_memory: false }, node);
  const change = changeOf(base, node);
  undoTo(table, start);
  return change;
}

function deviation(base: AllocationBase, metric: number, sum: number, square: number): number {
  const mean = (base.sum[metric]! + sum) / base.online_count;
  return Math.sqrt(Math.max(0, (base.square[metric]! + square) / base.online_count - mean * mean));
}

/**
 * Returns the constant part of the score: the metrics of offline nodes, and the sums and exclusion tag
 * conflicts before the allocation.
 */
function untouched(base: AllocationBase): number {
  let score = base.fixed;
  for (const metric of sums) score += base.weights[metric]! * base.sum[metric]!;
  for (const count of base.pairs) if (count > 1) score += base.weights[PAIRS]! * (count - 1);
  return score;
}

/**
 * Returns the part of the score from `n1_cnt`, `reserved_mem_cv` and `reserved_mem_rtotal`. The arguments are
 * changes relative to `base`.
 */
function reservedPart(
  base: AllocationBase,
  failing: number,
  reserved_sum: number,
  reserved_square: number,
): number {
  return (
    base.weights[N1_COUNT]! * (base.sum[N1_COUNT]! + failing) +
    base.weights[RESERVED_TOTAL]! * (base.sum[RESERVED_TOTAL]! + reserved_sum) +
    base.weights[RESERVED_CV]! * deviation(base, RESERVED_CV, reserved_sum, reserved_square)
  );
}

/**
 * Returns, for each node in `targets`, the score with the instance on that node. All targets must be online.
 */
export function singleScores(base: AllocationBase, targets: readonly number[], demand: Demand): Float64Array {
  const constant = untouched(base);
  return Float64Array.from(targets, (node) => {
    const change = primaryChange(base, node, demand);
    const failing = change.failing - base.values[node * base.metric_count + N1_COUNT]!;
    let score = constant + change.total + reservedPart(base, failing, 0, 0);
    for (const metric of base.deviations) {
      score += base.weights[metric]! * deviation(base, metric, change.sum[metric]!, change.square[metric]!);
    }
    return score;
  });
}

/** Precomputed data with which `pairScore` quickly scores one pair of a primary and a secondary node. */
export interface PairScores {
  readonly base: AllocationBase;
  readonly demand: Demand;
  readonly constant: number;
  /**
   * The change to each node as the primary and as the secondary. It is undefined if the node is not a
   * candidate for that role.
   */
  readonly primaries: readonly (Change | undefined)[];
  readonly secondaries: readonly (Change | undefined)[];
  /** The standard deviation metrics that both the primary and the secondary change. */
  readonly shared: readonly number[];
  /**
   * For each node in that role: the weighted standard deviations that depend on this role only, plus the
   * node's change to the sums.
   */
  readonly primary_part: Float64Array;
  readonly secondary_part: Float64Array;
  readonly any_locations: boolean;
}

export function openPairs(
  base: AllocationBase,
  primaries: readonly number[],
  secondaries: readonly number[],
  demand: Demand,
): PairScores {
  const { table } = base;
  const as_primary: (Change | undefined)[] = [];
  const as_secondary: (Change | undefined)[] = [];
  for (const node of primaries) as_primary[node] = primaryChange(base, node, demand);
  for (const node of secondaries) as_secondary[node] = secondaryChange(base, node, demand);
  const changed = (changes: readonly (Change | undefined)[], metric: number): boolean =>
    changes.some(
      (change) => change !== undefined && (change.sum[metric] !== 0 || change.square[metric] !== 0),
    );
  const shared = base.deviations.filter(
    (metric) => changed(as_primary, metric) && changed(as_secondary, metric),
  );
  const by_secondary = base.deviations.filter((metric) => !changed(as_primary, metric));
  const by_primary = base.deviations.filter(
    (metric) => !shared.includes(metric) && !by_secondary.includes(metric),
  );
  const part = (changes: readonly (Change | undefined)[], which: readonly number[]): Float64Array => {
    const parts = new Float64Array(table.node_count);
    for (const [node, change] of changes.entries()) {
      if (change === undefined) continue;
      for (const metric of which) {
        parts[node]! +=
          base.weights[metric]! * deviation(base, metric, change.sum[metric]!, change.square[metric]!);
      }
      parts[node]! += change.total;
    }
    return parts;
  };
  return {
    base,
    demand,
    constant: untouched(base),
    primaries: as_primary,
    secondaries: as_secondary,
    shared,
    primary_part: part(as_primary, by_primary),
    secondary_part: part(as_secondary, by_secondary),
    any_locations: table.tags.location_count > 0,
  };
}

/** The score with the primary on one node and the secondary on another. */
export function pairScore(pairs: PairScores, primary: number, secondary: number): number {
  const { base, shared } = pairs;
  const p = pairs.primaries[primary]!;
  const s = pairs.secondaries[secondary]!;
  let score = pairs.constant + pairs.primary_part[primary]! + pairs.secondary_part[secondary]!;
  for (let index = 0; index < shared.length; index++) {
    const metric = shared[index]!;
    const sum = p.sum[metric]! + s.sum[metric]!;
    const square = p.square[metric]! + s.square[metric]!;
    score += base.weights[metric]! * deviation(base, metric, sum, square);
  }
  if (pairs.any_locations && !pairs.demand.forthcoming) {
    score += base.weights[LOCATIONS]! * commonLocations(base.table, primary, secondary);
  }
  return score + reservedOfPair(pairs, p, primary, secondary);
}

/**
 * Returns the part of the pair's score that depends on reserved memory. The secondary reserves memory for the
 * primary, and may fail N+1 as a result.
 */
function reservedOfPair(pairs: PairScores, p: Change, primary: number, secondary: number): number {
  const { base, demand } = pairs;
  const { table, values, centre } = base;
  const { state } = table;
  const row = secondary * base.metric_count;
  const failing_primary = p.failing - values[primary * base.metric_count + N1_COUNT]!;
  if (demand.forthcoming) return reservedPart(base, failing_primary, 0, 0);
  const at_node = secondary * STRIDE;
  const kept =
    table.peers[secondary * table.node_count + primary]! + (demand.reserves_memory ? demand.memory : 0);
  const reserved = Math.max(state[at_node + RESERVED_MEMORY]!, kept);
  const fails = unallocatedMemory(table, secondary) <= reserved;
  const instances = state[at_node + PRIMARIES]! + state[at_node + SECONDARIES]! + 1;
  const failing_secondary = (fails ? instances : 0) - values[row + N1_COUNT]!;
  const before = values[row + RESERVED_CV]!;
  const after = reserved / table.total_memory[secondary]!;
  const off_before = before - centre[RESERVED_CV]!;
  const off_after = after - centre[RESERVED_CV]!;
  return reservedPart(
    base,
    failing_primary + failing_secondary,
    after - before,
    off_after * off_after - off_before * off_before,
  );
}

/**
 * Returns a function that computes the full score with the instance on a given node. It adds in the same
 * order as {@link clusterScore} and the htools, so that the rounding is the same. Values that the instance
 * does not change are computed once.
 */
export function exactSingleScores(base: AllocationBase, demand: Demand): (node: number) => number {
  const { table, nodes } = base;
  const online = nodes.filter((node) => table.offline[node] === 0);
  const unchanged = metricValues(table, nodes);
  const columns = Array.from(base.weights, (_, metric) =>
    Float64Array.from(online, (node) => base.values[node * base.metric_count + metric]!),
  );
  const place = new Map(online.map((node, index) => [node, index]));
  const values = new Float64Array(base.metric_count);
  return (node) => {
    const index = place.get(node)!;
    const start = mark(table);
    addPrimary(table, node, demand, 0);
    for (let metric = 0; metric < base.metric_count; metric++) {
      const { kind, of } = metricAt(metric);
      values[metric] = unchanged[metric]!;
      if (kind === 'pairs' || of === 'offline') continue;
      const column = columns[metric]!;
      const before = column[index]!;
      const after = nodeValue(table, metric, node);
      if (after === before) continue;
      column[index] = after;
      values[metric] = kind === 'cv' ? deviationOf(column) : sumOf(column);
      column[index] = before;
    }
    undoTo(table, start);
    values[PAIRS]! += newPairs(base, node, demand);
    return weightedSum(values);
  };
}

function sumOf(values: Float64Array): number {
  let sum = 0;
  for (let at = 0; at < values.length; at++) sum += values[at]!;
  return sum;
}

function deviationOf(values: Float64Array): number {
  const mean = sumOf(values) / values.length;
  let squares = 0;
  for (let at = 0; at < values.length; at++) {
    const off = values[at]! - mean;
    squares += off * off;
  }
  return Math.sqrt(squares / values.length);
}

/** The score with an instance on a pair of nodes, its statistics updated node by node, as the htools do. */
export function exactPairScore({ base, demand }: PairScores, primary: number, secondary: number): number {
  const { table } = base;
  const start = mark(table);
  addPrimary(table, primary, demand, commonLocations(table, primary, secondary));
  addSecondary(table, secondary, demand, primary);
  let score = 0;
  for (let metric = 0; metric < base.metric_count; metric++) {
    const value = updatedMetric(base, metric, [primary, secondary]);
    score += base.weights[metric]! * value;
  }
  undoTo(table, start);
  return score + base.weights[PAIRS]! * newPairs(base, primary, demand);
}

/**
 * Computes a metric before the allocation, and then updates it with the new value of each changed node in
 * turn.
 */
function updatedMetric(base: AllocationBase, metric: number, changed: readonly number[]): number {
  const { table, nodes, values } = base;
  const { kind, of } = metricAt(metric);
  if (kind === 'pairs') {
    let beyond = 0;
    for (const count of base.pairs) if (count > 1) beyond += count - 1;
    return beyond;
  }
  let sum = 0;
  let count = 0;
  for (const node of nodes) {
    if ((table.offline[node] === 1) !== (of === 'offline')) continue;
    sum += of === 'offline' ? nodeValue(table, metric, node) : values[node * base.metric_count + metric]!;
    count += 1;
  }
  if (of === 'offline') return sum;
  if (kind === 'sum') {
    for (const node of changed)
      sum += nodeValue(table, metric, node) - values[node * base.metric_count + metric]!;
    return sum;
  }
  const mean = sum / count;
  let variance = 0;
  for (const node of nodes) {
    if (table.offline[node] === 1) continue;
    const off = values[node * base.metric_count + metric]! - mean;
    variance += off * off;
  }
  variance /= count;
  for (const node of changed) {
    const before = values[node * base.metric_count + metric]!;
    const after = nodeValue(table, metric, node);
    const by = after - before;
    const squares = count * (after * after - before * before) - 2 * sum * by - by * by;
    sum += by;
    variance = Math.max(0, variance + squares / (count * count));
  }
  return Math.sqrt(variance);
}
