/**
 * States of nodes, instances and jobs in Prometheus's text format (version 0.0.4). They are answers of queries, so every
 * node tells the same, and a token is told of what it may read.
 */
import type { ClusterApi } from './cluster-api.ts';
import type { Dict, RapiRequest } from './request.ts';

type Sample = readonly [labels: Dict, value: unknown];

const conditions = ['member', 'ailing', 'suspect', 'lost', 'fenced', 'repaired', 'returning', 'flapping'];
const open_states = ['queued', 'waiting', 'running', 'canceling'];

/** Labels are names and fixed words, which JSON quotes as the format does. */
function family(name: string, help: string, samples: readonly Sample[]): string {
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  const lines = samples.map(([labels, value]) => {
    const pairs = Object.entries(labels).map(([key, text]) => `${key}=${JSON.stringify(String(text))}`);
    return `skein_${name}{${pairs.join(',')}} ${Number(value)}\n`;
  });
  return `# HELP skein_${name} ${help}\n# TYPE skein_${name} ${type}\n${lines.join('')}`;
}

/** Rejects as queries do. */
export async function metrics(request: RapiRequest, cluster: Pick<ClusterApi, 'rows'>): Promise<string> {
  const [nodes, instances, jobs] = await Promise.all([
    cluster.rows(request, 'node', [
      'name',
      'condition',
      'master',
      'voter',
      'drained',
      'offline',
      'suspect_cnt',
      'repaired_cnt',
    ]),
    cluster.rows(request, 'instance', ['name', 'pnode', 'status', 'mirror']),
    cluster.rows(request, 'job', ['status']),
  ]);
  const ofNodes = (field: string) => nodes.map((row): Sample => [{ node: row['name'] }, row[field]]);
  const in_condition = nodes.flatMap(({ name, condition }) =>
    conditions.map(
      (one): Sample => [{ node: name, condition: one }, String(condition).split(',').includes(one)],
    ),
  );
  // Not `instance`: Prometheus has that label for what it has asked.
  const statuses = instances.map(({ name, pnode, status }): Sample => [{ name, node: pnode, status }, 1]);
  const in_sync = instances
    .filter(({ mirror }) => mirror !== null)
    .map(({ name, mirror }): Sample => [{ name }, mirror === 'in sync']);
  const open = open_states.map(
    (status): Sample => [{ status }, jobs.filter((job) => job['status'] === status).length],
  );
  return [
    family('node_condition', 'Whether the node is in that condition.', in_condition),
    family('node_leader', 'Whether the node is the leader.', ofNodes('master')),
    family('node_voter', 'Whether the node is a Raft voter.', ofNodes('voter')),
    family('node_drained', 'Whether the node is drained.', ofNodes('drained')),
    family('node_offline', 'Whether the node is marked offline.', ofNodes('offline')),
    family('node_suspect_total', 'Number of times the node was recorded as suspect.', ofNodes('suspect_cnt')),
    family(
      'node_repaired_total',
      'Number of failures of the node that were repaired.',
      ofNodes('repaired_cnt'),
    ),
    family('instance_status', 'Primary node and status of the instance.', statuses),
    family('instance_in_sync', 'Whether all mirrored disks of the instance are in sync.', in_sync),
    family('jobs', 'Number of unfinished jobs.', open),
  ].join('');
}
