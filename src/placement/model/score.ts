/**
 * Computes the cluster score, which says how well a set of nodes is balanced. It is the weighted sum of
 * Ganeti's 20 metrics, and lower is better.
 *
 * There are two ways to compute it. {@link metricValues} computes everything from the table, in the same
 * order as Ganeti's htools, so that ties are broken in the same way. {@link RunningScore} keeps the sum and
 * the sum of squares of each metric, and is updated for each node that changes. Its cost does not depend on
 * the number of nodes.
 */
import {
  CPU_LOAD,
  DISK_LOAD,
  FAILS_N1,
  FORTH_FREE_DISK,
  FORTH_FREE_MEMORY,
  FORTH_FREE_SPINDLES,
  FORTH_INSTANCE_SPINDLES,
  FORTH_USED_CPUS,
  FREE_DISK,
  FREE_SPINDLES,
  INSTANCE_SPINDLES,
  LOCATION_SCORE,
  MEMORY_LOAD,
  NET_LOAD,
  PRIMARIES,
  RESERVED_MEMORY,
  SECONDARIES,
  STRIDE,
  TAG_CONFLICTS,
  type Table,
  USED_CPUS,
  unallocatedMemory,
} from './table.ts';

export interface Metric {
  readonly name: string;
  readonly weight: number;
  /**
   * How the nodes' values are combined. `cv` is their population standard deviation, and `sum` is their sum.
   * `pairs` counts the instances that repeat an exclusion tag, which asks to keep them apart, within a
   * location such as a rack.
   */
  readonly kind: 'cv' | 'sum' | 'pairs';
  /** The nodes over which the metric is computed. */
  readonly of: 'online' | 'offline';
}

/** The metrics, in the order in which they are summed and printed. */
export const metrics: readonly Metric[] = [
  { name: 'free_mem_cv', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'free_disk_cv', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'n1_cnt', weight: 1, kind: 'sum', of: 'online' },
  { name: 'reserved_mem_cv', weight: 1, kind: 'cv', of: 'online' },
  { name: 'offline_all_cnt', weight: 4, kind: 'sum', of: 'offline' },
  { name: 'offline_pri_cnt', weight: 16, kind: 'sum', of: 'offline' },
  { name: 'vcpu_ratio_cv', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'cpu_load_cv', weight: 1, kind: 'cv', of: 'online' },
  { name: 'mem_load_cv', weight: 1, kind: 'cv', of: 'online' },
  { name: 'disk_load_cv', weight: 1, kind: 'cv', of: 'online' },
  { name: 'net_load_cv', weight: 1, kind: 'cv', of: 'online' },
  { name: 'pri_tags_score', weight: 2, kind: 'sum', of: 'online' },
  { name: 'spindles_cv', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'free_mem_cv_forth', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'free_disk_cv_forth', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'vcpu_ratio_cv_forth', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'spindles_cv_forth', weight: 0.5, kind: 'cv', of: 'online' },
  { name: 'location_score', weight: 1, kind: 'sum', of: 'online' },
  { name: 'location_exclusion_score', weight: 1, kind: 'pairs', of: 'online' },
  { name: 'reserved_mem_rtotal', weight: 0.25, kind: 'sum', of: 'online' },
];

/** It has the weight of `free_disk_cv` and `free_disk_cv_forth` together, which it replaces. */
const pool_metric: Metric = { name: 'free_pool_cv', weight: 1, kind: 'cv', of: 'online' };

/**
 * Whether each storage pool has its own metric. One pool alone is scored as the htools score a node's disk.
 */
export const scoresPools = ({ pools }: Table): boolean => pools.fills.length > 1;

/** Returns the number of a table's metrics. Those of its storage pools follow the {@link metrics}. */
export const metricCount = (table: Table): number =>
  metrics.length + (scoresPools(table) ? table.pools.fills.length : 0);

export const metricAt = (metric: number): Metric =>
  metric < metrics.length ? metrics[metric]! : pool_metric;

const metricsOf = (table: Table): readonly Metric[] =>
  scoresPools(table) ? [...metrics, ...table.pools.fills.map(() => pool_metric)] : metrics;

/** Returns the value of a metric for one node. The `pairs` metric has no value per node, and gives 0. */
export function nodeValue(table: Table, metric: number, node: number): number {
  const { state } = table;
  const at = node * STRIDE;
  switch (metric) {
    case 0:
      return unallocatedMemory(table, node) / table.total_memory[node]!;
    case 1:
      return diskShare(table, node, state[at + FREE_DISK]!, state[at + FREE_SPINDLES]!);
    case 2:
      return state[at + FAILS_N1] === 1 ? state[at + PRIMARIES]! + state[at + SECONDARIES]! : 0;
    case 3:
    case 19:
      return state[at + RESERVED_MEMORY]! / table.total_memory[node]!;
    case 4:
      return state[at + PRIMARIES]! + state[at + SECONDARIES]!;
    case 5:
      return state[at + PRIMARIES]!;
    case 6:
      return state[at + USED_CPUS]! / table.total_cpus[node]! / table.cpu_speed[node]!;
    case 7:
      return state[at + CPU_LOAD]!;
    case 8:
      return state[at + MEMORY_LOAD]!;
    case 9:
      return state[at + DISK_LOAD]!;
    case 10:
      return state[at + NET_LOAD]!;
    case 11:
      return state[at + TAG_CONFLICTS]!;
    case 12:
      return state[at + INSTANCE_SPINDLES]! / table.high_spindles[node]!;
    case 13:
      return state[at + FORTH_FREE_MEMORY]! / table.total_memory[node]!;
    case 14:
      return diskShare(table, node, state[at + FORTH_FREE_DISK]!, state[at + FORTH_FREE_SPINDLES]!);
    case 15:
      return state[at + FORTH_USED_CPUS]! / table.total_cpus[node]! / table.cpu_speed[node]!;
    case 16:
      return state[at + FORTH_INSTANCE_SPINDLES]! / table.high_spindles[node]!;
    case 17:
      return state[at + LOCATION_SCORE]!;
    case 18:
      return 0;
    default:
      return poolShare(table, metric - metrics.length, node);
  }
}

/**
 * Returns the fraction of a pool that is free. A node without it counts as average, so it adds no imbalance.
 */
function poolShare({ pools, cluster }: Table, fill: number, node: number): number {
  const { total, mean_free } = pools.fills[fill]!;
  if (total[node] === 0) return mean_free[cluster.nodes[node]!.group]!;
  return pools.fill_free[node * pools.fills.length + fill]! / total[node]!;
}

/**
 * Returns the fraction of a node's storage that is free. A node without local storage counts as completely
 * free.
 */
function diskShare(table: Table, node: number, free_disk: number, free_spindles: number): number {
  const exclusive = table.exclusive[node] === 1;
  if (!exclusive && scoresPools(table)) return 1;
  const total = exclusive ? table.total_spindles[node]! : table.total_disk[node]!;
  return total === 0 ? 1 : (exclusive ? free_spindles : free_disk) / total;
}

/**
 * Returns the unweighted metrics of a set of nodes, in the order of {@link metrics}. The result is empty if
 * no node is online.
 */
export function metricValues(table: Table, nodes: readonly number[]): Float64Array {
  const online = nodes.filter((node) => table.offline[node] === 0);
  if (online.length === 0) return new Float64Array(0);
  const offline = nodes.filter((node) => table.offline[node] === 1);
  return Float64Array.from(metricsOf(table), ({ kind, of }, metric) => {
    if (kind === 'pairs') return pairsBeyondOne(countPairs(table, online));
    const counted = of === 'online' ? online : offline;
    return kind === 'cv' ? deviation(table, metric, counted) : total(table, metric, counted);
  });
}

/** Returns the sum of a metric over the given nodes. */
export function total(table: Table, metric: number, nodes: readonly number[]): number {
  let sum = 0;
  for (const node of nodes) sum += nodeValue(table, metric, node);
  return sum;
}

/**
 * Returns the population standard deviation of a metric. The first pass computes the mean, and the second the
 * differences from it.
 */
export function deviation(table: Table, metric: number, nodes: readonly number[]): number {
  const mean = total(table, metric, nodes) / nodes.length;
  let squares = 0;
  for (const node of nodes) {
    const off = nodeValue(table, metric, node) - mean;
    squares += off * off;
  }
  return Math.sqrt(squares / nodes.length);
}

/**
 * Counts the primary instances with each exclusion tag in each location, at index `location × tags + tag`.
 * Forthcoming instances (reservations) are not counted. The result is empty if there are no such tags.
 */
export function countPairs(table: Table, nodes: readonly number[]): Int32Array {
  const { location_count, exclusion_names } = table.tags;
  const pairs = new Int32Array(location_count * exclusion_names.length);
  if (pairs.length > 0) for (const node of nodes) addPairs(table, pairs, node, 1);
  return pairs;
}

function addPairs(table: Table, pairs: Int32Array, node: number, by: number): void {
  const tag_count = table.tags.exclusion_names.length;
  const row = node * tag_count;
  for (const location of table.tags.locations[node]!) {
    for (let tag = 0; tag < tag_count; tag++) {
      pairs[location * tag_count + tag]! += by * table.real_tag_counts[row + tag]!;
    }
  }
}

/** Returns the value of the `pairs` metric: the sum of the amounts by which the counts exceed 1. */
export function pairsBeyondOne(pairs: Int32Array): number {
  let beyond = 0;
  for (const count of pairs) if (count > 1) beyond += count - 1;
  return beyond;
}

/** The score that metric values add up to. */
export function weightedSum(values: ArrayLike<number>): number {
  let score = 0;
  for (let metric = 0; metric < values.length; metric++) score += values[metric]! * metricAt(metric).weight;
  return score;
}

/** Returns the penalty for all of Skein's placement rules that are broken anywhere in the cluster. */
export function rulePenalty({ rules }: Table): number {
  return rules === null ? 0 : rules.penalty;
}

/**
 * Returns the score of a set of nodes, which are given by index in ascending order. If none of them is
 * online, only the rule penalty remains.
 */
export function clusterScore(table: Table, nodes: readonly number[]): number {
  return weightedSum(metricValues(table, nodes)) + rulePenalty(table);
}

/**
 * Returns the lowest score that any placement of these instances could have. It can be above 0, because
 * memory must be reserved for N+1. It is 0 for fewer than two nodes.
 */
export function leastScore(table: Table, nodes: readonly number[]): number {
  if (nodes.length < 2) return 0;
  let memory = 0;
  let largest = 0;
  let reserved = 0;
  for (const node of nodes) {
    memory += table.total_memory[node]!;
    largest = Math.max(largest, table.total_memory[node]!);
    const row = node * table.node_count;
    for (let at = row; at < row + table.node_count; at++) reserved += table.peers[at]!;
  }
  const without_largest = memory - largest;
  if (without_largest <= 0) return 0;
  return 0.25 * (reserved / without_largest - reserved / memory);
}

/**
 * A score that is updated incrementally. Call {@link leave} for a node, change the node in the table, and
 * then call {@link enter}.
 *
 * Values are stored relative to their mean at the time of `openScore`, so that small differences are not lost
 * in the squares of large values. The result agrees with {@link clusterScore} to about 1e-12, so it cannot
 * order scores that are closer than that.
 */
export interface RunningScore {
  readonly nodes: readonly number[];
  readonly online_count: number;
  readonly centre: Float64Array;
  readonly sums: Float64Array;
  readonly squares: Float64Array;
  readonly pairs: Int32Array;
  /** The table's placement rules. The table keeps their penalty up to date. */
  readonly rules: Table['rules'];
}

/**
 * Starts a running score from the current state of these nodes.
 * @param nodes The node indexes, in ascending order.
 */
export function openScore(table: Table, nodes: readonly number[]): RunningScore {
  const online = nodes.filter((node) => table.offline[node] === 0);
  const centre = Float64Array.from(metricsOf(table), ({ kind }, metric) =>
    kind === 'cv' && online.length > 0 ? total(table, metric, online) / online.length : 0,
  );
  const score: RunningScore = {
    nodes,
    online_count: online.length,
    centre,
    sums: new Float64Array(centre.length),
    squares: new Float64Array(centre.length),
    pairs: countPairs(table, []),
    rules: table.rules,
  };
  for (const node of nodes) enter(score, table, node);
  return score;
}

/** Takes out what a node contributes, before it changes. */
export function leave(score: RunningScore, table: Table, node: number): void {
  contribute(score, table, node, -1);
}

/** Puts in what a node contributes, after it has changed. */
export function enter(score: RunningScore, table: Table, node: number): void {
  contribute(score, table, node, 1);
}

function contribute(score: RunningScore, table: Table, node: number, by: number): void {
  const online = table.offline[node] === 0;
  for (let metric = 0; metric < score.sums.length; metric++) {
    const { kind, of } = metricAt(metric);
    if ((of === 'online') !== online || kind === 'pairs') continue;
    const value = nodeValue(table, metric, node) - score.centre[metric]!;
    score.sums[metric]! += by * value;
    score.squares[metric]! += by * value * value;
  }
  if (online && score.pairs.length > 0) addPairs(table, score.pairs, node, by);
}

/** The score as it is now. */
export function currentScore(score: RunningScore): number {
  const { online_count, sums, squares, rules } = score;
  let sum = rules === null ? 0 : rules.penalty;
  if (online_count === 0) return sum;
  for (let metric = 0; metric < score.sums.length; metric++) {
    const { kind, weight } = metricAt(metric);
    if (kind === 'sum') {
      sum += weight * sums[metric]!;
    } else if (kind === 'cv') {
      const mean = sums[metric]! / online_count;
      sum += weight * Math.sqrt(Math.max(0, squares[metric]! / online_count - mean * mean));
    } else {
      sum += weight * pairsBeyondOne(score.pairs);
    }
  }
  return sum;
}
