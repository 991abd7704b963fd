/**
 * The metrics of `/skein/v1/metrics`: the states of nodes, instances and jobs, which every node reports
 * alike. Pure.
 */

import { isSize } from '../../../../config/projects/usage.ts';
import { host_problem_kinds } from '../../../../ops/host-problems.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import type { Problem } from '../../health/health-types.ts';
import { type Metric, metric } from './metric.ts';
import { type SiteFacts, site_metrics } from './site-metrics.ts';

type Row = Readonly<Record<string, unknown>>;

export interface ClusterFacts extends SiteFacts {
  readonly nodes: readonly Row[];
  readonly instances: readonly Row[];
  readonly projects: readonly Row[];
  readonly jobs: readonly Row[];
  readonly problems: readonly Pick<Problem, 'kind' | 'severity' | 'subject'>[];
  /** The age of the rows, or null if a leader has just confirmed them. */
  readonly stale_ms: number | null;
}

export const cluster_fields = {
  node: [
    'name',
    'condition',
    'master',
    'voter',
    'drained',
    'offline',
    'suspect_cnt',
    'repaired_cnt',
    'version',
    'problems',
    'start_checks_age',
  ],
  instance: ['name', 'pnode', 'status', 'mirror'],
  project: ['name', 'usage', 'quota'],
  job: ['status'],
} as const;

const conditions = ['member', 'ailing', 'suspect', 'lost', 'fenced', 'repaired', 'returning', 'flapping'];
const open_states = ['queued', 'waiting', 'running', 'canceling'];

const ofNodes = (name: string, help: string, field: string): Metric<ClusterFacts> =>
  metric(name, help, ['node'], ({ nodes }) => nodes.map((row) => [[row['name']], Number(row[field])]));

const ofProjects = (field: 'usage' | 'quota', help: string): Metric<ClusterFacts> =>
  metric(`project_${field}`, help, ['project', 'resource'], ({ projects }) =>
    projects.flatMap((row) =>
      Object.entries(row[field] as Record<string, number>).map(
        ([resource, value]) =>
          [[row['name'], resource], isSize(resource) ? value * bytes_per_mib : value] as const,
      ),
    ),
  );

export const cluster_metrics: readonly Metric<ClusterFacts>[] = [
  metric(
    'cluster_quorum',
    'Whether a leader with a quorum has confirmed this answer.',
    [],
    ({ stale_ms }) => [[[], stale_ms === null]],
  ),
  metric(
    'cluster_state_age_seconds',
    'Age of this answer; 0 if a leader has confirmed it.',
    [],
    ({ stale_ms }) => [[[], (stale_ms ?? 0) / 1000]],
  ),
  metric(
    'problems',
    'Number of current problems of that kind that the cluster, node or instance has.',
    ['kind', 'severity', 'type', 'name'],
    ({ problems }) =>
      [
        ...Map.groupBy(problems, ({ kind, severity, subject }) =>
          [kind, severity, subject.type, subject.name].join(' '),
        ),
      ].map(([labels, all]) => [labels.split(' '), all.length]),
  ),
  metric('node_condition', 'Whether the node is in that condition.', ['node', 'condition'], ({ nodes }) =>
    nodes.flatMap(({ name, condition }) =>
      conditions.map((one) => [[name, one], String(condition).split(',').includes(one)] as const),
    ),
  ),
  metric(
    'node_info',
    'The version of Skein that the node runs. A node that is down has none.',
    ['node', 'version'],
    ({ nodes }) =>
      nodes
        .filter(({ version }) => typeof version === 'string')
        .map(({ name, version }) => [[name, version], 1]),
  ),
  metric(
    'node_problems',
    'Number of problems of that kind that the probes of the node have found.',
    ['node', 'kind'],
    ({ nodes }) =>
      nodes.flatMap(({ name, problems }) =>
        Array.isArray(problems)
          ? host_problem_kinds.map(
              (kind) => [[name, kind], problems.filter((one) => one === kind).length] as const,
            )
          : [],
      ),
  ),
  metric(
    'node_start_checks_age_seconds',
    'Time since the node checked which guests it could start; -1 if it has no current result.',
    ['node'],
    ({ nodes }) =>
      nodes.flatMap(({ name, start_checks_age: age }) =>
        typeof age === 'number' ? [[[name], age] as const] : [],
      ),
  ),
  ofNodes('node_leader', 'Whether the node is the leader.', 'master'),
  ofNodes('node_voter', 'Whether the node is a Raft voter.', 'voter'),
  ofNodes('node_drained', 'Whether the node is drained.', 'drained'),
  ofNodes('node_offline', 'Whether the node is marked offline.', 'offline'),
  ofNodes('node_suspect_total', 'Number of times the node was recorded as suspect.', 'suspect_cnt'),
  ofNodes('node_repaired_total', 'Number of failures of the node that were repaired.', 'repaired_cnt'),
  // The label is not called `instance`, because Prometheus uses that for the target of a scrape.
  metric('instance_status', 'Primary node and status of the instance.', ['name', 'node', 'status'], (facts) =>
    facts.instances
      // Only the leader gets the nodes' reports. Without one, a missing report does not mean that the node is
      // down.
      .filter(({ status }) => facts.stale_ms === null || status !== 'ERROR_nodedown')
      .map(({ name, pnode, status }) => [[name, pnode, status], 1]),
  ),
  metric(
    'instance_in_sync',
    'Whether all mirrored disks of the instance are in sync, on two nodes that are up.',
    ['name'],
    // Without a leader, it is not known whether the nodes of the replicas are up.
    ({ instances, stale_ms }) =>
      instances
        .filter(({ mirror }) => mirror !== null && stale_ms === null)
        .map(({ name, mirror }) => [[name], mirror === 'in sync']),
  ),
  ofProjects('usage', 'What the project uses of a resource. Memory and disk space are in bytes.'),
  ofProjects('quota', 'The limit of the project on a resource, if it has one, in the unit of its usage.'),
  metric('jobs', 'Number of unfinished jobs.', ['status'], ({ jobs }) =>
    open_states.map((status) => [[status], jobs.filter((job) => job['status'] === status).length]),
  ),
  ...site_metrics,
];
