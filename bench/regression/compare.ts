/** Compares the headline figures of the checkout with those of a release. This module does no I/O. */
import type { Measurement } from '../figure.ts';
import { type Row, valueText } from '../headline.ts';
import { aligned } from '../report.ts';
import { median } from '../stats.ts';

export const flagged_percent = 15;

export type Version = 'release' | 'checkout';
export type Sample = Pick<Measurement, 'name' | 'unit' | 'values'>;
export type Samples = Readonly<Record<Version, readonly Sample[]>>;

export interface Comparison {
  readonly label: string;
  readonly release: Sample | null;
  readonly checkout: Sample | null;
  /** How much higher the checkout's median is than the release's. Null if one of them is missing. */
  readonly change_percent: number | null;
  readonly result: 'ok' | 'WORSE' | 'NOT MEASURED';
}

/** Joins the values of all runs. */
function pooled(samples: readonly Sample[], name: string): Sample | null {
  const runs = samples.filter((sample) => sample.name === name);
  const values = runs.flatMap((run) => run.values);
  return values.length > 0 && values.every(Number.isFinite) ? { name, unit: runs[0]!.unit, values } : null;
}

export function compare({ label, own, higher_is_better }: Row, samples: Samples): Comparison {
  const [release, checkout] = [pooled(samples.release, own), pooled(samples.checkout, own)];
  if (release === null || checkout === null || release.unit !== checkout.unit)
    return { label, release, checkout, change_percent: null, result: 'NOT MEASURED' };
  const [before, now] = [median(release.values), median(checkout.values)];
  const change_percent = now === before ? 0 : (100 * (now - before)) / before;
  const is_worse = (higher_is_better ? -change_percent : change_percent) >= flagged_percent;
  return { label, release, checkout, change_percent, result: is_worse ? 'WORSE' : 'ok' };
}

export function comparisonTable(commit: string, comparisons: readonly Comparison[]): readonly string[] {
  const rows = comparisons.map(({ label, release, checkout, change_percent, result }) => [
    label,
    ...[release, checkout].map((sample) => (sample === null ? '' : valueText(sample))),
    change_percent === null ? '' : `${change_percent > 0 ? '+' : ''}${change_percent.toFixed(1)} %`,
    result,
  ]);
  return aligned([['Figure (median)', commit, 'Checkout', 'Change', 'Result'], ...rows], [1, 2, 3]);
}
