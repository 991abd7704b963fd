/**
 * Formats the headline table, which has one row for each goal of scale and failover. A row also shows the
 * figure of the competing product from the same benchmark. This module does no I/O.
 */
import type { Measurement } from './figure.ts';
import { aligned, digits, goalText, verdict } from './report.ts';
import { median } from './stats.ts';

export interface Row {
  readonly label: string;
  /** The name of Skein's measurement. */
  readonly own: string;
  /** The label and the name of the measurement that Skein's is compared with. */
  readonly beside?: readonly [label: string, name: string];
  /** The name of the ratio that carries the goal, if Skein's own measurement has no goal. */
  readonly ratio?: string;
  /** If undefined, a lower value of Skein's measurement is better. */
  readonly higher_is_better?: true;
}

const writes = (clients: number, what: string): Omit<Row, 'label'> => ({
  own: `consensus/write, ${clients} at a time/skein ${what}`,
  beside: ['etcd', `consensus/write, ${clients} at a time/etcd ${what}`],
  ratio: `consensus/write, ${clients} at a time/skein : etcd ${what}`,
});

const add = (nodes: number): Row => ({
  label: `instance add, ${nodes} nodes`,
  own: `scale/instance add, ${nodes} nodes`,
  beside: ['3 nodes', `scale/instance add, ${nodes} nodes: the 3 beside`],
  ratio: `scale/instance add, ${nodes} nodes : 3 nodes`,
});

/** @param add_nodes the sizes of the clusters in which `instance add` is measured */
export const rowsFor = (nodes: number, add_nodes: readonly number[] = [40, nodes]): readonly Row[] => [
  { label: 'Idle CPU of a voter, 3 nodes', own: 'idle/3 nodes/CPU of a voter' },
  { label: 'Idle CPU of the leader, 3 nodes', own: 'idle/3 nodes/CPU of the leader' },
  { label: `Idle CPU of a non-voter, ${nodes} nodes`, own: 'scale/CPU of a non-voter' },
  { label: `Idle CPU of the leader, ${nodes} nodes`, own: 'scale/CPU of the leader' },
  { label: `Connections of a non-voter, ${nodes} nodes`, own: 'scale/connections of a non-voter' },
  ...[...new Set(add_nodes)].map(add),
  { label: `cluster verify, ${nodes} nodes`, own: 'scale/skein cluster verify' },
  {
    label: "The leader's link is cut, until the next commit",
    own: 'failover-cut/skein commit',
    beside: ['etcd', 'failover-cut/etcd put'],
    ratio: 'failover-cut/skein commit : etcd',
  },
  {
    label: 'The leader is killed, until the master IP answers',
    own: 'failover-kill/skein master IP',
    beside: ['keepalived', 'failover-kill/keepalived'],
  },
  { label: "Latency of one client's writes", ...writes(1, 'median') },
  { label: 'Writes per second of 64 clients', ...writes(64, 'per second'), higher_is_better: true },
  {
    label: 'Mirrored synchronous writes per second',
    own: 'mirror/O_DSYNC: writes a second, two copies',
    beside: ['one disk', 'mirror/O_DSYNC: writes a second, one copy'],
    ratio: 'mirror/O_DSYNC: two copies beside one',
    higher_is_better: true,
  },
  {
    label: "The leader's host dies, until its guest runs elsewhere",
    own: 'repair-dead/of these: its host led',
    beside: ['another host', 'repair-dead/of these: its host did not lead'],
    ratio: 'repair-dead/its host led : it did not',
  },
  { label: 'A host dies, with the fast profile', own: 'repair-fast/from the fault' },
];

const namesOf = ({ own, beside, ratio }: Row): readonly string[] =>
  [own, beside?.[1], ratio].filter((name) => name !== undefined);

/** The benchmarks that fill the table. */
export const headline_figures: readonly string[] = [
  ...new Set(rowsFor(200).map(({ own }) => own.split('/')[0]!)),
];

const lab_up = /^scale\/lab up, (\d+) nodes$/;

export const valueText = ({ values, unit }: Pick<Measurement, 'values' | 'unit'>): string =>
  `${digits(median(values))}${unit === 'count' ? '' : ` ${unit}`}`;

/**
 * Returns the lines of the table. If two measurements have the same name, the later one is used. A row that
 * lacks a measurement says "not measured".
 */
export function headlineTable(measurements: readonly Measurement[]): readonly string[] {
  const last_lab = measurements.findLastIndex(({ name }) => lab_up.test(name));
  // A `scale` measurement without a node count in its name belongs to the lab that started before it. Keep
  // only those of the last lab.
  const current = measurements.filter(
    ({ name }, at) => at >= last_lab || !/^scale\/(?!.*\d nodes)/.test(name),
  );
  const by_name = new Map(current.map((measurement) => [measurement.name, measurement]));
  const size = lab_up.exec(measurements[last_lab]?.name ?? '')?.[1];
  const rows = rowsFor(Number(size ?? 200)).map((row) => {
    if (!namesOf(row).every((name) => by_name.has(name))) return [row.label, '', '', '', '', 'not measured'];
    const judged = by_name.get(row.ratio ?? row.own)!;
    return [
      row.label,
      valueText(by_name.get(row.own)!),
      row.beside ? `${row.beside[0]}: ${valueText(by_name.get(row.beside[1])!)}` : '',
      row.ratio ? valueText(judged) : '',
      goalText(judged),
      verdict(judged),
    ];
  });
  return aligned([['Figure (median)', 'Skein', 'Compared with', 'Ratio', 'Goal', 'Result'], ...rows], [1, 3]);
}
