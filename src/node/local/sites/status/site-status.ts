/**
 * Computes the status of the replication with a site, which is a paired cluster. A standby is the stopped
 * copy of an instance that runs at the other site, and recovery points are the backups from which it is
 * written. The CLI, the web interface, metrics and alerts all use this code. This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import { damageText, isPromotedUncompared } from '../../../../config/sites/comparison.ts';
import { isRemoved } from '../../../../config/sites/life.ts';
import type { Comparison, SiteReplica } from '../../../../config/sites/replica.ts';
import { isPaired, type Site } from '../../../../config/sites/site.ts';
import { replicaName } from '../../../../config/sites/standby-name.ts';
import { notes } from '../../../../ops/opcodes/site/standby/differences.ts';
import {
  type GuestConflict,
  max_note_chars,
  max_warnings,
  type ReplicaStatus,
  type SiteStatus,
  type SiteSurvey,
  type SiteSurveys,
  type StandbyFacts,
} from './status-types.ts';

/** An instance's replication is overdue after two replication intervals plus this time. */
const grace_s = 300;

const shortened = (text: string): string =>
  text.length > max_note_chars ? `${text.slice(0, max_note_chars - 1)}…` : text;

export const standbysOf = (state: StateView, site: string): readonly SiteReplica[] =>
  state.list('site_replicas').filter((replica) => replica.site === site && replica.role === 'standby');

const comparisonFacts = ({ finished, failure, damage }: Comparison): StandbyFacts['comparison'] => ({
  time: finished?.time ?? null,
  error: failure && shortened(`the comparison has failed: ${failure.text}`),
  damage: damage && { text: shortened(damageText(damage)), repaired: damage.repaired },
});

export function standbyFactsOf(
  { instance, points, rehearsal, comparison, warnings: stored = [] }: SiteReplica,
  obstacle: string | undefined,
  warnings: readonly string[] = stored,
): StandbyFacts {
  return {
    instance,
    point_count: points.length,
    ...(comparison && { comparison: comparisonFacts(comparison) }),
    oldest_point_time: points[0]?.time ?? null,
    rehearsal: rehearsal && { time: rehearsal.time, error: rehearsal.error && shortened(rehearsal.error) },
    obstacle: obstacle === undefined ? null : shortened(obstacle),
    warnings: warnings.slice(0, max_warnings).map(shortened),
  };
}

/**
 * Returns the time of the newest recovery point. A point that was saved from this site's own disks is
 * ignored, because it does not show how far the standby lags behind the primary.
 */
function newestTime({ role, sent, points }: SiteReplica): number | undefined {
  if (role === 'primary') return sent?.time;
  return role === 'standby' && !points.at(-1)?.local ? points.at(-1)?.time : undefined;
}

export function replicaStatusOf(
  state: StateView,
  replica: SiteReplica,
  standby: StandbyFacts | null,
  conflicts: readonly GuestConflict[],
  wall_s: number,
): ReplicaStatus {
  const { instance, role, peer, rule, schedule } = replica;
  const is_paused = role === 'primary' && rule !== null && state.get('replication_rules', rule)?.paused;
  const every_s = is_paused || isRemoved(replica) ? null : (schedule?.every_s ?? null);
  const time = newestTime(replica);
  const age_s = time === undefined ? null : Math.max(0, Math.round(wall_s - time));
  return {
    name: replicaName(state, replica),
    uuid: instance,
    role,
    peer_role: peer?.role ?? null,
    conflict: conflicts.some(({ uuid }) => uuid === instance),
    removed: isRemoved(replica),
    before_restores: [...(replica.before_restores ?? [])],
    every_s,
    age_s,
    // The absolute difference is used, so that a point dated in the future cannot hide that no further points
    // arrive.
    overdue:
      every_s !== null && time !== undefined && Math.abs(Math.round(wall_s - time)) > 2 * every_s + grace_s,
    error: replica.error ?? (peer?.error ? `site ${replica.site} reports: ${peer.error}` : null),
    points: [...replica.points],
    ...(isPromotedUncompared(replica) && { promoted_uncompared: true }),
    standby,
  };
}

function linkOf(site: Site, survey: SiteSurvey | undefined): SiteStatus['link'] {
  if (!isPaired(site)) return 'unpaired';
  if (site.paused) return 'paused';
  if (survey === undefined) return 'unknown';
  return survey.link_error === null ? 'up' : 'down';
}

function hasRoom(replicas: readonly ReplicaStatus[], role: ReplicaStatus['role']): boolean | null {
  const standbys = replicas.flatMap((replica) => (replica.role === role && replica.standby) || []);
  if (standbys.some(({ obstacle }) => obstacle !== null)) return false;
  if (standbys.some(({ warnings }) => warnings.some((text) => text.startsWith(notes.unchecked)))) return null;
  return standbys.some(({ point_count }) => point_count > 0) ? true : null;
}

export function conflictsOf(
  state: StateView,
  replicas: readonly SiteReplica[],
  running: readonly GuestConflict[],
): GuestConflict[] {
  const primaries = replicas
    .filter(({ role, epoch, peer }) => role === 'primary' && peer?.role === 'primary' && peer.epoch === epoch)
    .map((one) => ({ uuid: one.instance, name: replicaName(state, one), reason: 'both sites are primary' }));
  return [...primaries, ...running.filter(({ uuid }) => primaries.every((one) => one.uuid !== uuid))];
}

function siteStatusOf(
  state: StateView,
  site: Site,
  survey: SiteSurvey | undefined,
  wall_s: number,
): SiteStatus {
  const there = new Map(survey?.there.map((facts) => [facts.instance, facts]));
  const standbyOf = (replica: SiteReplica): StandbyFacts | null =>
    replica.role === 'standby'
      ? standbyFactsOf(
          replica,
          survey?.obstacles?.get(replica.instance),
          survey?.warnings?.get(replica.instance),
        )
      : (there.get(replica.instance) ?? null);
  const shown = state
    .list('site_replicas')
    .filter((one) => one.site === site.name && (!isRemoved(one) || state.get('instances', one.instance)));
  const conflicts = conflictsOf(state, shown, survey?.conflicts ?? []);
  const replicas = shown
    .map((replica) => replicaStatusOf(state, replica, standbyOf(replica), conflicts, wall_s))
    .sort((a, b) => a.name.localeCompare(b.name));
  const link = linkOf(site, survey);
  return {
    name: site.name,
    link,
    link_error: link === 'down' ? survey!.link_error : null,
    room_there: hasRoom(replicas, 'primary'),
    room_here: survey?.obstacles ? hasRoom(replicas, 'standby') : null,
    replicas,
    conflicts,
  };
}

export function siteStatuses(
  state: StateView,
  surveys: SiteSurveys | null,
  wall_s: number,
): readonly SiteStatus[] {
  return state.list('sites').map((site) => siteStatusOf(state, site, surveys?.get(site.name), wall_s));
}
