/** Formats measurements as a table for people and as JSON lines for programs. This module does no I/O. */
import type { Measurement } from './figure.ts';
import { spread } from './stats.ts';

export type Verdict = 'met' | 'MISSED' | '';

/** Returns whether the median meets the goal, or '' if there is no goal. */
export function verdict({ goal, values }: Pick<Measurement, 'goal' | 'values'>): Verdict {
  if (goal === null) return '';
  const { median } = spread(values);
  return (goal.kind === 'below' ? median < goal.value : median >= goal.value) ? 'met' : 'MISSED';
}

/** Returns whether the worst value meets the goal, or '' if the goal does not require that. */
export function worstVerdict({ goal, values }: Pick<Measurement, 'goal' | 'values'>): Verdict {
  if (goal?.worst_too !== true) return '';
  const { min, max } = spread(values);
  return verdict({ goal, values: [goal.kind === 'below' ? max : min] });
}

export function goalText({ goal, unit }: Measurement): string {
  if (goal === null) return '';
  return `${goal.kind === 'below' ? '<' : '>='} ${goal.value} ${unit}`;
}

export function digits(value: number): string {
  if (Number.isInteger(value)) return String(value);
  return value.toFixed(value < 100 ? 2 : 1);
}

const columns = [
  'Figure',
  'n',
  'median',
  'min',
  'max',
  'unit',
  'goal',
  'by median',
  'by worst',
  'load1',
  'note',
];

/** Returns the lines of the table, starting with the header. */
export function table(measurements: readonly Measurement[]): readonly string[] {
  const rows = measurements.map((measurement) => {
    const { count, median, min, max } = spread(measurement.values);
    const [before, after] = measurement.load1;
    return [
      measurement.name,
      String(count),
      digits(median),
      digits(min),
      digits(max),
      measurement.unit,
      goalText(measurement),
      verdict(measurement),
      worstVerdict(measurement),
      `${before.toFixed(1)}-${after.toFixed(1)}`,
      measurement.note,
    ];
  });
  return aligned([columns, ...rows], [1, 2, 3, 4]);
}

/** @param right the columns that are aligned to the right */
export function aligned(rows: readonly (readonly string[])[], right: readonly number[]): readonly string[] {
  const width = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  return rows.map((row) =>
    row
      .map((cell, at) => (right.includes(at) ? cell.padStart(width(at)) : cell.padEnd(width(at))))
      .join('  ')
      .trimEnd(),
  );
}

/** One measurement as a line of JSON, with every value in the order of the trials. */
export function jsonLine(measurement: Measurement): string {
  const { values, ...rest } = measurement;
  const rounded = values.map((value) => Math.round(value * 1000) / 1000);
  return JSON.stringify({
    ...rest,
    ...spread(values),
    verdict: verdict(measurement),
    worst_verdict: worstVerdict(measurement),
    values: rounded,
  });
}
