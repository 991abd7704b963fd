/**
 * The metrics of the paired clusters (sites), and of the instances that are replicated to or from them. This
 * file does no I/O.
 */

import type { ReplicaStatus, SiteStatus } from '../../../local/sites/status/status-types.ts';
import { type Metric, metric, type Sample } from './metric.ts';

export interface SiteFacts {
  readonly sites: readonly SiteStatus[];
}

const ofReplicas = (
  name: string,
  help: string,
  value: (replica: ReplicaStatus) => unknown,
): Metric<SiteFacts> =>
  metric(`site_${name}`, help, ['site', 'name'], ({ sites }) =>
    sites.flatMap((site) =>
      site.replicas.map((replica): Sample => [[site.name, replica.name], value(replica)]),
    ),
  );

export const site_metrics: readonly Metric<SiteFacts>[] = [
  metric(
    'site_link_up',
    'Whether the other site answers. It is absent while the link is paused here.',
    ['site'],
    ({ sites }) =>
      sites
        .filter(({ link }) => link === 'up' || link === 'down')
        .map(({ name, link }) => [[name], link === 'up']),
  ),
  metric(
    'site_room',
    'Whether all standby instances could start, either here or there.',
    ['site', 'where'],
    ({ sites }) =>
      sites.flatMap(({ name, room_here, room_there }): Sample[] => [
        [[name, 'here'], room_here],
        [[name, 'there'], room_there],
      ]),
  ),
  metric(
    'site_replica_role',
    'Role of the instance at this site: primary, standby or diverged.',
    ['site', 'name', 'role'],
    ({ sites }) =>
      sites.flatMap((site) => site.replicas.map(({ name, role }): Sample => [[site.name, name, role], 1])),
  ),
  ofReplicas('replica_age_seconds', 'Age of the newest recovery point of the standby.', ({ age_s }) => age_s),
  ofReplicas(
    'replica_overdue',
    'Whether that age exceeds two intervals and five minutes.',
    ({ overdue }) => overdue,
  ),
  ofReplicas('replica_failed', 'Whether the last transfer has failed.', ({ error }) => error !== null),
  ofReplicas(
    'replica_points',
    'Number of recovery points of the standby.',
    ({ standby }) => standby?.point_count,
  ),
  ofReplicas(
    'rehearsal_timestamp_seconds',
    'Time of the last rehearsal.',
    ({ standby }) => standby?.rehearsal?.time,
  ),
  ofReplicas(
    'rehearsal_failed',
    'Whether the last rehearsal has failed.',
    ({ standby }) => standby?.rehearsal && standby.rehearsal.error !== null,
  ),
];
