/** The reference page of the Prometheus metrics. */
import { cluster_metrics } from '../../src/node/services/monitor/prometheus/cluster-metrics.ts';
import { fullName, isCounter, type Metric } from '../../src/node/services/monitor/prometheus/metric.ts';
import { node_metrics } from '../../src/node/services/rapi/routes/metrics.ts';
import { code, page, prose, table } from './markdown.ts';

function metricTable(metrics: readonly Metric<never>[]): string {
  const rows = metrics.map((metric) => [
    code(fullName(metric)),
    isCounter(metric) ? 'counter' : 'gauge',
    metric.labels.map(code).join(', '),
    prose(metric.help),
  ]);
  return table(['Metric', 'Type', 'Labels', 'Meaning'], rows);
}

export function metricsPage(): string {
  return page('Prometheus metrics', [
    '[Monitoring](../guide/monitoring.md#collect-metrics-with-prometheus) shows how to scrape them. Except in `skein_problems`, the label `name` is the name of an instance.',
    '## The cluster',
    'Every node serves these at `/skein/v1/metrics`, with the same values.',
    metricTable(cluster_metrics),
    '## One node',
    'Each node serves these at `/skein/v1/metrics/node`, for itself and for the instances that it is the primary node of. ' +
      'The counters of a guest start at 0 when it boots or migrates.',
    metricTable(node_metrics),
  ]);
}
