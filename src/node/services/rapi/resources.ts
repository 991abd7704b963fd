/** The table of all routes of the remote API, and the lookup of the route for a request. */

import { HttpError } from '../../base/api/http-error.ts';
import { call_resource } from './calls/call-route.ts';
import { describeApiPaced } from './openapi.ts';
import { get, type Resource } from './resource.ts';
import { admin_resources } from './routes/admin/index.ts';
import { backup_resources } from './routes/backups.ts';
import { cluster_resources } from './routes/cluster.ts';
import { console_resources } from './routes/console-routes.ts';
import { upload_resources } from './routes/data/uploads.ts';
import { device_resources } from './routes/devices.ts';
import { dry_runs } from './routes/dry-runs.ts';
import { explanation_resources } from './routes/explanations.ts';
import { failure_resources } from './routes/failures.ts';
import { filter_resources } from './routes/filters.ts';
import { firewall_resources } from './routes/firewalls.ts';
import { group_resources, network_resources } from './routes/groups-networks.ts';
import { health_resource } from './routes/health.ts';
import { instance_resources } from './routes/instances.ts';
import { job_resources } from './routes/jobs.ts';
import { metrics_resources } from './routes/metrics.ts';
import { node_resources } from './routes/nodes.ts';
import { plan_resources } from './routes/plans.ts';
import { query_resources } from './routes/queries.ts';
import { session_resources } from './routes/session-routes.ts';
import { site_resources } from './routes/sites.ts';
import { own_resources } from './routes/skein-v1.ts';
import { storage_resources } from './routes/storage.ts';
import { submit_job } from './routes/submit-job.ts';
import { usage_resources } from './routes/usage.ts';

export const resources: readonly Resource[] = [
  ...cluster_resources,
  ...group_resources,
  ...network_resources,
  ...node_resources,
  ...instance_resources,
  ...job_resources,
  ...query_resources,
  ...filter_resources,
  ...metrics_resources,
  ...usage_resources,
  ...session_resources,
  ...admin_resources,
  ...console_resources,
  ...own_resources,
  health_resource,
  ...firewall_resources,
  ...backup_resources,
  ...site_resources,
  ...upload_resources,
  submit_job,
  dry_runs,
  call_resource,
  ...explanation_resources,
  ...plan_resources,
  ...failure_resources,
  ...storage_resources,
  ...device_resources,
  get(
    '/skein/v1/openapi.json',
    'Returns this OpenAPI description',
    ({ pace }, { version }) => describeApiPaced(resources, version, pace),
    { result: () => ({ type: 'object' }) },
  ),
];

/**
 * Compiles a route's path to a regular expression. `{name}` matches the characters that Ganeti allows in
 * names, and `{#id}` matches a job or disk number. `{user}` also matches a mail address.
 */
function pattern(path: string): RegExp {
  const source = path
    .replaceAll('.', '\\.')
    .replace(/\{#(\w+)\}/g, '(?<$1>\\d{1,12})')
    .replace('{user}', '(?<user>(?:[\\w.@-]|%40)+)')
    .replace(/\{(\w+)\}/g, '(?<$1>[\\w._-]+)');
  return new RegExp(`^${source}$`);
}

const routes = [...Map.groupBy(resources, ({ path }) => path)].map(([path, rows]) => ({
  pattern: pattern(path),
  rows,
}));

/** @throws HttpError 404 for an unknown path, 501 for a method that it does not have */
export function route(
  method: string,
  path: string,
): { readonly resource: Resource; readonly params: Readonly<Record<string, string>> } {
  for (const { pattern, rows } of routes) {
    const match = pattern.exec(path);
    if (!match) continue;
    const resource = rows.find((row) => row.method === method);
    if (resource) return { resource, params: { ...match.groups } };
    throw new HttpError(501, `Method ${method} is unsupported for path ${path}`);
  }
  throw new HttpError(404, 'Not Found');
}
