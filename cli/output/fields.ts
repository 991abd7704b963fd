/** Selects the fields of list commands and formats their values. The agent defines which fields exist. */
import type { Cell, FieldDefinition } from '../../src/node/services/api/api-types.ts';
import { formatSize, type SizeUnit } from '../options/sizes.ts';
import { default_columns, type ListResource } from '../subjects/index.ts';

export type Row = Readonly<Record<string, unknown>>;

/**
 * Returns the fields for `-o`. `a,b` replaces the defaults, and `+a,b` adds to them.
 * @param beside Skein's additional default fields, which follow Ganeti's default fields
 */
export function selectFields(
  resource: ListResource,
  option: string | undefined,
  beside: readonly string[] = [],
): readonly string[] {
  const defaults: readonly string[] = [...default_columns[resource], ...beside];
  if (option === undefined || option === '') return defaults;
  const names = option
    .replace(/^\+/, '')
    .split(',')
    .filter((name) => name !== '');
  return option.startsWith('+')
    ? [...defaults.filter((name) => !(beside.includes(name) && names.includes(name))), ...names]
    : names;
}

/**
 * Formats a time as `2026-11-22 15:41:06`. It uses UTC, so that the output of different hosts can be
 * compared. The input is Unix seconds, or Ganeti's [seconds, microseconds].
 */
export function formatTime(value: unknown): string {
  const seconds = Array.isArray(value) ? Number(value[0]) + Number(value[1]) / 1e6 : Number(value);
  if (value === null || value === undefined || !Number.isFinite(seconds)) return '-';
  return new Date(seconds * 1000).toISOString().slice(0, 19).replace('T', ' ');
}

export interface CellOptions {
  readonly unit: SizeUnit;
  /** Whether to show a word instead of a symbol for the reason why a cell has no value. */
  readonly verbose: boolean;
}

/**
 * The placeholders for a cell without a value: a symbol and a verbose form. The key is Ganeti's result status
 * of the cell.
 */
const special_cells = {
  1: ['??', '(unknown)'],
  2: ['?', '(nodata)'],
  3: ['-', '(unavail)'],
  4: ['*', '(offline)'],
} as const;

/** The time fields of jobs. They are listed by name, because their field kind is not `timestamp`. */
const moments: ReadonlySet<string> = new Set(['received_ts', 'start_ts', 'end_ts']);
/** These fields of job filters are nested lists, which would be ambiguous if they were joined with commas. */
const written_as_json: ReadonlySet<string> = new Set(['predicates', 'reason_trail']);
const lists_of_moments: ReadonlySet<string> = new Set(['opstart', 'opexec', 'opend']);

/** Formats a network's connection to a node group, such as `default (bridged, br0, )`. */
const formatConnection = ([group, ...how]: readonly unknown[]): string =>
  `${group} (${how.map((part) => part ?? '').join(', ')})`;

export function formatCell({ name, kind }: FieldDefinition, cell: Cell, options: CellOptions): string {
  // Destructuring is avoided for speed. It would create an iterator for each of tens of thousands of cells.
  const status = cell[0];
  const value = cell[1];
  if (status !== 0) return special_cells[status][options.verbose ? 1 : 0];
  if (kind === 'text' && typeof value === 'string') return value;
  if (kind === 'unit' && typeof value === 'number') return formatSize(value, options.unit);
  if (kind === 'bool') return value === true ? 'Y' : 'N';
  if (kind === 'timestamp' || moments.has(name)) return formatTime(value);
  if (lists_of_moments.has(name)) return (value as unknown[]).map(formatTime).join(',');
  if (written_as_json.has(name)) return JSON.stringify(value);
  // Use other separators here, because firewall rules contain commas, and each NIC has a list of its own.
  if (name === 'allow' || name === 'drop') return (value as string[]).join('; ');
  if (name === 'nic.firewalls' || name === 'nic.missing_firewalls' || name === 'nic.extra_sources')
    return (value as string[][]).map((items) => items.join('+') || '-').join(',');
  if (name === 'group_list') return (value as unknown[][]).map(formatConnection).join(', ');
  return formatOther(value);
}

function formatOther(value: unknown): string {
  if (value === null || value === undefined) return '-';
  if (Array.isArray(value)) return value.map(formatOther).join(',');
  if (typeof value === 'object') {
    return Object.entries(value)
      .map(([key, item]) => `${key}=${formatOther(item)}`)
      .join(', ');
  }
  return String(value);
}
