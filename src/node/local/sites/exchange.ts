/**
 * Implements the `exchange` call, in which two paired clusters (sites) tell each other their role for each
 * replicated instance, such as primary or standby. The calling site and the answering site process the
 * reports in the same way.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Command, levelHasCommand } from '../../../config/commands.ts';
import { isFinal } from '../../../config/jobs/job-status.ts';
import { cluster_key, jobKey } from '../../../config/keys.ts';
import { withoutLife } from '../../../config/sites/life.ts';
import { remembersRemovals } from '../../../config/sites/removals.ts';
import { type ReplicaReport, reportOf, type SiteReplica } from '../../../config/sites/replica.ts';
import { observed } from '../../../config/sites/roles.ts';
import type { TableReader } from '../../../config/store/table-reader.ts';
import { ownSiteAddresses } from './link/addresses.ts';
import type { SiteHandler } from './types.ts';

const replicasOf = (state: TableReader, site: string): readonly SiteReplica[] =>
  state.list('site_replicas').filter((replica) => replica.site === site);

/**
 * Returns the report about one instance. While a job is moving guests to the other site (a switch), the
 * instance is still reported as primary, even if it has already been handed over. The other site must learn
 * of all handovers at once, because the guests stop in the reverse of the order in which they must start
 * there.
 */
function announced(state: TableReader, replica: SiteReplica): ReplicaReport {
  const report = reportOf(replica);
  const job = replica.switch_job === null ? undefined : state.get('jobs', jobKey(replica.switch_job));
  if (job === undefined || isFinal(job.status)) return report;
  return { ...report, role: 'primary', epoch: report.epoch - 1, handover: null };
}

export function reportsFor(state: TableReader, site: string): ReplicaReport[] {
  return replicasOf(state, site).map((replica) => announced(state, replica));
}

/** Returns the command that records another site's reports, or null if they change nothing. */
export function observation(
  state: TableReader,
  site: string,
  received: readonly ReplicaReport[],
  time: number,
): Command | null {
  const known = remembersRemovals(state)
    ? received
    : received.map(({ compared: _compared, ...report }) => withoutLife(report));
  const by_instance = new Map(known.map((report) => [report.instance, report]));
  const reports: ReplicaReport[] = [];
  const missing: string[] = [];
  for (const replica of replicasOf(state, site)) {
    const report = by_instance.get(replica.instance);
    const is_news = replica.peer !== null || (replica.absent && !replica.absent.unknown_there);
    if (report === undefined && is_news) missing.push(replica.instance);
    if (report !== undefined && !isDeepStrictEqual(observed(replica, report), replica)) reports.push(report);
  }
  return reports.length + missing.length === 0
    ? null
    : { type: 'site-observe', time, site, reports, missing };
}

/**
 * Returns the command that records another site's addresses. Returns null if they are already known, or if
 * the feature level does not allow recording them yet.
 */
export function announcement(
  state: TableReader,
  name: string,
  announced: readonly string[] | undefined,
  time: number,
): Command | null {
  const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
  if (announced === undefined || !levelHasCommand(level, 'site-announce')) return null;
  if (isDeepStrictEqual(state.get('sites', name)?.announced, announced)) return null;
  return { type: 'site-announce', time, name, announced };
}

export const exchange: SiteHandler<'exchange'> = async (world, site, { replicas, addresses }) => {
  const moved = announcement(world.state, site.name, addresses, world.env.wall_s());
  if (moved !== null) await world.propose(moved);
  const command = observation(world.state, site.name, replicas, world.env.wall_s());
  if (command !== null) {
    await world.propose(command);
    await world.catchUp();
  }
  return { replicas: reportsFor(world.state, site.name), addresses: ownSiteAddresses(world.state) };
};
