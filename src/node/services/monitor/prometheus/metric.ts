/**
 * Declares Prometheus metrics as data. Both the answer to a scrape and the reference page are generated from
 * these declarations.
 */
import { Counter, Gauge, Registry } from 'prom-client';
import { type Pace, unpaced } from '../../../base/api/request-scheduler.ts';

export const exposition_type = 'text/plain; version=0.0.4; charset=utf-8';

/**
 * A sample has the values of the metric's labels, in order, and the metric's value. A sample whose value is
 * unknown is left out.
 */
export type Sample = readonly [labels: readonly unknown[], value: unknown];

export interface Metric<Facts> {
  /** The name without the prefix `skein_`. A name that ends in `_total` is a counter. */
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  samples(facts: Facts): readonly Sample[];
}

export const fullName = ({ name }: Metric<never>): string => `skein_${name}`;
export const isCounter = ({ name }: Metric<never>): boolean => name.endsWith('_total');

export function metric<Facts>(
  name: string,
  help: string,
  labels: readonly string[],
  samples: Metric<Facts>['samples'],
): Metric<Facts> {
  return { name, help, labels, samples };
}

/**
 * Renders the metrics in Prometheus's text format. Each scrape uses new registries, so a series disappears
 * with its guest, and clients with different rights share no data.
 */
export async function exposition<Facts>(
  metrics: readonly Metric<Facts>[],
  facts: Facts,
  pace: Pace = unpaced,
): Promise<string> {
  const texts: string[] = [];
  for (const row of metrics) {
    await pace();
    const samples = row.samples(facts).filter(([, value]) => value !== null && value !== undefined);
    if (samples.length === 0) continue;
    const registry = new Registry();
    const settings = { name: fullName(row), help: row.help, labelNames: row.labels, registers: [registry] };
    const family = isCounter(row) ? new Counter(settings) : new Gauge(settings);
    for (const [labels, value] of samples) {
      family.labels(...labels.map(String)).inc(Number(value));
      await pace();
    }
    const text = await registry.metrics();
    texts.push(text);
    await pace(text.length);
  }
  return texts.join('\n');
}
