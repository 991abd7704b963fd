/**
 * The two Prometheus endpoints. Both answer without a leader, and a token gets the metrics of what it may
 * read.
 */

import { within } from '../../../../runtime/within.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { mapPaced } from '../../../base/api/paced.ts';
import {
  type ClusterFacts,
  cluster_fields,
  cluster_metrics,
} from '../../monitor/prometheus/cluster-metrics.ts';
import { host_metrics } from '../../monitor/prometheus/host-metrics.ts';
import { instance_metrics } from '../../monitor/prometheus/instance-metrics.ts';
import { exposition, exposition_type } from '../../monitor/prometheus/metric.ts';
import { text } from '../answer-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import type { RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';

type Cluster = Pick<ClusterApi, 'call' | 'after'>;

/** How long to wait for the leader. It is well below Prometheus's default scrape timeout of 10 seconds. */
const leader_timeout_ms = 3_000;

export const node_metrics = [...host_metrics, ...instance_metrics];

/**
 * Turns a refusal into an empty result, so that a token that may not read projects or paired clusters (sites)
 * still gets the other metrics.
 */
function noneIfForbidden(error: unknown): { readonly rows: readonly never[] } {
  if (error instanceof HttpError && error.status === 403) return { rows: [] };
  throw error;
}

async function clusterFacts(
  { signal, pace }: RapiRequest,
  cluster: Cluster,
  stale: boolean,
): Promise<ClusterFacts> {
  async function ask(what: keyof typeof cluster_fields) {
    const fields = cluster_fields[what];
    const { data, stale_ms } = await cluster.call('query2', { what, fields, ganeti: true, stale }, signal);
    const rows = await mapPaced(data, pace, (row) =>
      Object.fromEntries(fields.map((name, at) => [name, row[at]?.[1] ?? null])),
    );
    return { rows, stale_ms };
  }
  // Only the short node query has this timeout. The other queries may take longer on a busy node, which does
  // not indicate a lost quorum.
  const nodes = await (stale
    ? ask('node')
    : within(cluster.after, ask('node'), leader_timeout_ms, 'the leader'));
  const [instances, jobs, projects, sites, problems] = await Promise.all([
    ask('instance'),
    ask('job'),
    ask('project').catch(noneIfForbidden),
    cluster.call('site.status', { cached: true }, signal).then((rows) => ({ rows }), noneIfForbidden),
    // Without a leader, the health check would wait for one again, and could not tell much.
    stale
      ? { rows: [] }
      : cluster.call('health', {}, signal).then(({ problems: rows }) => ({ rows }), noneIfForbidden),
  ]);
  return {
    nodes: nodes.rows,
    instances: instances.rows,
    jobs: jobs.rows,
    projects: projects.rows,
    sites: sites.rows,
    problems: problems.rows,
    stale_ms: nodes.stale_ms,
  };
}

/**
 * Returns the cluster's metrics. If no leader answers, they come from the local copy of the state. It rejects
 * with the same errors as a query.
 */
export async function clusterMetrics(request: RapiRequest, cluster: Cluster): Promise<string> {
  const fromReplica = () => clusterFacts(request, cluster, true);
  // Falling back after any error is safe. An error that is not about the leader, such as a missing right,
  // occurs again in the second attempt.
  const facts =
    typeof request.stale_ms === 'number'
      ? fromReplica()
      : clusterFacts(request, cluster, false).catch(fromReplica);
  return await exposition(cluster_metrics, await facts, request.pace);
}

const nodeMetrics: Resource['answer'] = async ({ signal, pace }, cluster) =>
  exposition(node_metrics, await cluster.call('metrics.node', {}, signal), pace);

const endpoint = (path: string, about: string, answer: Resource['answer']): Resource => ({
  ...get(path, about, answer, { access: 'read', result: () => text }),
  text_type: exposition_type,
  stale_ok: true,
});

export const metrics_resources: readonly Resource[] = [
  endpoint('/skein/v1/metrics', 'Prometheus metrics for nodes, instances and jobs', clusterMetrics),
  endpoint('/skein/v1/metrics/node', 'Prometheus metrics for this node and its guests', nodeMetrics),
];
