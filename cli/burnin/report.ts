/**
 * The results of a burn-in (a test of the cluster with small temporary guests), as data for `--json` and as a
 * table. This module does no I/O.
 */
import { counted, seconds } from '../../src/text/quantities.ts';
import { formatTable } from '../output/table.ts';

export interface Figures {
  readonly downtime_ms?: number;
  readonly failover_ms?: number;
  readonly write_mib_s?: number;
  readonly read_mib_s?: number;
}

export interface Place {
  /** A disk template, a kind of network, `pool NAME` for a device pool, or `cluster`. */
  readonly subject: string;
  readonly step: string;
  /** The nodes on which the step runs. For a move, these are the source and then the target. */
  readonly nodes: readonly string[];
}

export interface Result extends Place {
  readonly duration_ms: number;
  readonly figures: Figures;
  /** The reason for the failure, or null if the step has passed. */
  readonly error: string | null;
}

export interface Report {
  readonly passed: boolean;
  readonly cluster: string;
  readonly run: string;
  readonly duration_ms: number;
  readonly nodes: readonly { name: string; version: string | null; accelerator: string | null }[];
  readonly guest: { readonly disk_mib: number; readonly memory_mib: number };
  readonly results: readonly Result[];
  readonly skipped: readonly string[];
  readonly warnings: readonly string[];
}

function range(values: readonly number[], format: (value: number) => string): string {
  return [...new Set([Math.min(...values), Math.max(...values)].map(format))].join(' to ');
}

const figure_texts: Readonly<Record<keyof Figures, (values: readonly number[]) => string>> = {
  downtime_ms: (values) => `downtime ${range(values, seconds)}`,
  failover_ms: (values) => `back after ${range(values, seconds)}`,
  write_mib_s: (values) => `${range(values, String)} MiB/s`,
  read_mib_s: (values) => `${range(values, String)} MiB/s`,
};

function figuresText(results: readonly Result[]): string {
  return Object.entries(figure_texts)
    .flatMap(([name, text]) => {
      const values = results.flatMap(({ figures }) => figures[name as keyof Figures] ?? []);
      return values.length === 0 ? [] : text(values);
    })
    .join(', ');
}

function placeText({ subject, step, nodes: [from, to] }: Place): string {
  if (from === undefined) return `${subject}: ${step}`;
  return `${subject}: ${step} ${to === undefined ? `on ${from}` : `from ${from} to ${to}`}`;
}

export function resultLine(result: Result): string {
  if (result.error !== null) return `FAILED ${placeText(result)}: ${result.error}`;
  return `ok     ${placeText(result)} (${figuresText([result]) || seconds(result.duration_ms)})`;
}

function tableLines(results: readonly Result[]): readonly string[] {
  const rows = [...Map.groupBy(results, ({ subject }) => subject)].flatMap(([subject, own]) =>
    [...Map.groupBy(own, ({ step }) => step)].map(([step, all]) => {
      const passed = all.filter(({ error }) => error === null).length;
      const slowest = seconds(Math.max(...all.map(({ duration_ms }) => duration_ms)));
      return [
        subject,
        step,
        passed === all.length ? 'ok' : 'FAILED',
        `${passed}/${all.length}`,
        slowest,
        figuresText(all),
      ];
    }),
  );
  const columns = ['Test', 'Step', 'Result', 'Passed', 'Slowest', 'Figures'].map((title) => ({
    title,
    align: ['Passed', 'Slowest'].includes(title) ? ('right' as const) : ('left' as const),
  }));
  return formatTable(columns, rows, { headers: true, separator: null });
}

export function reportLines({
  passed,
  cluster,
  duration_ms,
  nodes,
  guest,
  results,
  skipped,
  warnings,
}: Report): readonly string[] {
  const versions = [...new Set(nodes.flatMap(({ version }) => version ?? []))].join(' and ');
  const emulated = nodes.filter(({ accelerator }) => accelerator === 'tcg').map(({ name }) => name);
  const failed = results.filter(({ error }) => error !== null);
  return [
    `Tested ${counted(nodes.length, 'node')} of cluster ${cluster}, with Skein ${versions}`,
    `Test guests: ${guest.memory_mib} MiB of memory and a disk of ${guest.disk_mib} MiB`,
    '',
    ...tableLines(results),
    '',
    ...(emulated.length > 0
      ? [`KVM does not work on ${emulated.join(', ')}. Guests are emulated there, and pause for a migration.`]
      : []),
    ...warnings.map((text) => `Warning: ${text}.`),
    ...skipped.map((text) => `Not tested: ${text}.`),
    ...failed.map(resultLine),
    passed
      ? `The burn-in passed: ${counted(results.length, 'step')} in ${Math.round(duration_ms / 1000)} s.`
      : `The burn-in failed: ${failed.length} of ${counted(results.length, 'step')} did not pass.`,
  ];
}
