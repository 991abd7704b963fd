/** Formats the tables of `skein top`, without any I/O. */
import type { InstanceUsage, NodeUsage, Usage } from '../../../src/node/services/api/api-types.ts';
import { type Column, formatTable } from '../../output/table.ts';

type Figure = number | null;

/**
 * The value by which each sort order ranks instances, largest first. In the live view, the first letter of an
 * order's name selects it.
 */
const weights = {
  cpu: (row: InstanceUsage) => row.cpu_cores ?? 0,
  memory: (row: InstanceUsage) => row.memory_used_bytes ?? 0,
  disk: (row: InstanceUsage) => (row.disk_read_bytes_per_s ?? 0) + (row.disk_write_bytes_per_s ?? 0),
  network: (row: InstanceUsage) => (row.net_receive_bytes_per_s ?? 0) + (row.net_transmit_bytes_per_s ?? 0),
};
export type Order = keyof typeof weights;
export const orders = Object.keys(weights) as readonly Order[];

function bytes(value: Figure): string {
  if (value === null) return '-';
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, value)) / 10));
  const scaled = value / 1024 ** power;
  return `${scaled.toFixed(power > 0 && scaled < 9.95 ? 1 : 0)}${['', 'K', 'M', 'G', 'T'][power]}`;
}

const percent = (ratio: Figure): string => (ratio === null ? '-' : `${Math.round(ratio * 100)}%`);

/** Formats the mean duration of an instance's disk reads and writes together. */
function latency(row: InstanceUsage): string {
  const [reads, writes] = [row.disk_reads_per_s ?? 0, row.disk_writes_per_s ?? 0];
  if (reads + writes === 0) return '-';
  const total_s = reads * (row.disk_read_latency_s ?? 0) + writes * (row.disk_write_latency_s ?? 0);
  const ms = (total_s / (reads + writes)) * 1000;
  return `${ms.toFixed(ms < 9.95 ? 1 : 0)}ms`;
}

type Cells<T> = Readonly<Record<string, (row: T) => string>>;

const memory = (row: NodeUsage | InstanceUsage): string =>
  `${bytes(row.memory_used_bytes)}/${bytes(row.memory_total_bytes)}`;

const transfers: Cells<NodeUsage | InstanceUsage> = {
  'Read/s': (row) => bytes(row.disk_read_bytes_per_s),
  'Write/s': (row) => bytes(row.disk_write_bytes_per_s),
  'In/s': (row) => bytes(row.net_receive_bytes_per_s),
  'Out/s': (row) => bytes(row.net_transmit_bytes_per_s),
};

const node_cells: Cells<NodeUsage> = {
  Node: (row) => row.name,
  CPUs: (row) => String(row.cpus),
  CPU: (row) => percent(row.cpu_ratio),
  IOWait: (row) => percent(row.iowait_ratio),
  Load: (row) => row.load1?.toFixed(1) ?? '-',
  Memory: memory,
  ...transfers,
};

const instance_cells: Cells<InstanceUsage> = {
  Instance: (row) => row.name,
  Node: (row) => row.node,
  Cores: (row) => row.cpu_cores?.toFixed(2) ?? '-',
  CPU: (row) => percent(row.cpu_ratio),
  Steal: (row) => percent(row.steal_ratio),
  Memory: memory,
  ...transfers,
  Latency: latency,
};

function table<T>(cells: Cells<T>, rows: readonly T[], most: number): readonly string[] {
  const columns = Object.keys(cells).map(
    (title): Column => ({ title, align: title === 'Node' || title === 'Instance' ? 'left' : 'right' }),
  );
  const shown = rows.length > most ? rows.slice(0, Math.max(0, most - 1)) : rows;
  const texts = shown.map((row) => Object.values(cells).map((cell) => cell(row)));
  const lines = formatTable(columns, texts, { headers: true, separator: null });
  return shown === rows ? lines : [...lines, `and ${rows.length - shown.length} more`];
}

export function sorted(usage: Usage, order: Order): Usage {
  return { ...usage, instances: usage.instances.toSorted((a, b) => weights[order](b) - weights[order](a)) };
}

/**
 * Returns the lines of the node table and the instance table.
 * @param height the number of lines that the tables may take. If not all nodes fit, the busiest are shown
 */
export function topLines(
  { nodes, instances, unreachable }: Usage,
  height = Number.POSITIVE_INFINITY,
): readonly string[] {
  const max_nodes = Math.max(height / 3, height - instances.length - 4);
  const listed =
    nodes.length > max_nodes ? nodes.toSorted((a, b) => (b.cpu_ratio ?? 0) - (a.cpu_ratio ?? 0)) : nodes;
  const head = [
    ...table(node_cells, listed, Math.floor(max_nodes)),
    ...(unreachable.length > 0 ? [`No answer from ${unreachable.join(', ')}`] : []),
    '',
  ];
  if (instances.length === 0) return [...head, 'No running instance was reported.'];
  return [...head, ...table(instance_cells, instances, height - head.length - 1)];
}
