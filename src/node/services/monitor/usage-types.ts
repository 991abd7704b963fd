/**
 * What hosts and guests use, as the API reports it. A figure is null if it is unknown, and a ratio is between
 * 0 and 1. This file imports nothing, so that the web interface and the CLI can use it.
 */

export const node_series = [
  'cpu_ratio',
  'iowait_ratio',
  'steal_ratio',
  'load1',
  'memory_total_bytes',
  'memory_used_bytes',
  'swap_used_bytes',
  'cpu_pressure_ratio',
  'memory_pressure_ratio',
  'io_pressure_ratio',
  'disk_read_bytes_per_s',
  'disk_write_bytes_per_s',
  'net_receive_bytes_per_s',
  'net_transmit_bytes_per_s',
] as const;

export const instance_series = [
  'cpu_cores',
  'cpu_ratio',
  'steal_ratio',
  'memory_total_bytes',
  'memory_used_bytes',
  'disk_read_bytes_per_s',
  'disk_write_bytes_per_s',
  'disk_reads_per_s',
  'disk_writes_per_s',
  'disk_read_latency_s',
  'disk_write_latency_s',
  'net_receive_bytes_per_s',
  'net_transmit_bytes_per_s',
] as const;

export const max_history_s = 86_400;

export type NodeFigures = Readonly<Record<(typeof node_series)[number], number | null>>;
export type InstanceFigures = Readonly<Record<(typeof instance_series)[number], number | null>>;

export interface PoolFigures {
  /** The kind of pool, such as `file-dir`, `shared-dir`, `volume-group` or `thin-pool`. */
  readonly type: string;
  readonly name: string;
  readonly total_bytes: number;
  readonly free_bytes: number;
}

export interface NodeUsage extends NodeFigures {
  readonly name: string;
  readonly uuid: string;
  /** When the node took the sample, in Unix seconds by its own clock. */
  readonly time: number;
  readonly cpus: number;
  readonly pools: readonly PoolFigures[];
}

export interface InstanceUsage extends InstanceFigures {
  readonly name: string;
  readonly uuid: string;
  readonly node: string;
  readonly time: number;
  readonly vcpus: number;
}

export interface Usage {
  readonly time: number;
  /** The nodes that did not answer in time. They and their instances are missing from the lists. */
  readonly unreachable: readonly string[];
  readonly nodes: readonly NodeUsage[];
  readonly instances: readonly InstanceUsage[];
}

/** Maps the name of each figure to its values over time. All lists have the same length. */
export type Series = Readonly<Record<string, readonly (number | null)[]>>;

export interface History {
  readonly step_s: number;
  /** Unix seconds, ascending and evenly spaced. Each value is the mean of the step that ends at its time. */
  readonly time: readonly number[];
  readonly series: Series;
  /** The nodes that did not answer, and may have more of this history. */
  readonly unreachable: readonly string[];
}

/** What one node has measured of an instance's CPU load: the sum of its samples, and their number. */
export type LoadPart = readonly [uuid: string, sum: number, count: number];
