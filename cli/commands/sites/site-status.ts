/**
 * `skein site status`: shows the state of the link to each paired cluster (site), and how current each
 * standby is. A standby is the stopped copy of an instance that runs at the other site. A recovery point is a
 * saved state of its disks.
 */

import type { Command } from 'commander';
import type { ApiMethods } from '../../../src/node/services/api/api-types.ts';
import { oneLine } from '../../../src/text/escape.ts';
import { bytes_per_mib } from '../../../src/text/quantities.ts';
import { type Column, formatTable } from '../../output/table.ts';
import { addExamples } from '../../runtime/examples.ts';
import { CliError, exitOfCode } from '../../runtime/exit-status.ts';
import type { Wrap } from '../../runtime/register.ts';
import type { Session } from '../../runtime/session.ts';

type Site = ApiMethods['site.status']['result'][number];
type Replica = Site['replicas'][number];

function span(seconds: number | null): string {
  if (seconds === null) return '-';
  if (seconds < 120) return `${Math.max(0, Math.round(seconds))}s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.round(seconds / 3_600)}h` : `${Math.round(seconds / 86_400)}d`;
}

function table(titles: readonly string[], rows: readonly string[][]): readonly string[] {
  const columns = titles.map((title): Column => ({ title, align: 'left' }));
  return rows.length === 0 ? [] : ['', ...formatTable(columns, rows, { headers: true, separator: null })];
}

function summary({ name, link, link_error, room_here, room_there, replicas }: Site): readonly string[] {
  const room = (who: string, fits: boolean | null): readonly string[] =>
    fits === null
      ? []
      : [`${who} ${fits ? 'has room to start' : 'cannot start'} all of its standby instances.`];
  if (link === 'unpaired')
    return [`Site ${name} has not joined yet. For a new token: skein site add ${name}`];
  return [
    `The link to site ${name} is ${link}${link_error ? ` (${link_error})` : ''}.`,
    ...room(`Site ${name}`, room_there),
    ...room('This site', room_here),
    ...(replicas.length === 0 ? ['No instance is replicated. See skein replication add --help'] : []),
  ];
}

function rehearsalText({ standby }: Replica, now_s: number): string {
  if (!standby?.rehearsal) return standby ? 'never' : '-';
  return `${standby.rehearsal.error === null ? 'passed' : 'failed'} ${span(now_s - standby.rehearsal.time)} ago`;
}

function comparisonText({ standby }: Replica, now_s: number): string {
  if (standby?.comparison?.damage?.repaired === false) return 'damaged';
  if (standby?.comparison?.time) return `${span(now_s - standby.comparison.time)} ago`;
  return standby ? 'never' : '-';
}

function replicaRow(replica: Replica, now_s: number): string[] {
  const { name, role, peer_role, age_s, overdue, every_s, standby } = replica;
  return [
    name,
    role,
    replica.removed ? 'removed' : (peer_role ?? '-'),
    `${span(age_s)}${overdue ? ' (overdue)' : ''}`,
    span(every_s),
    String(standby?.point_count ?? '-'),
    span(standby?.oldest_point_time ? now_s - standby.oldest_point_time : null),
    rehearsalText(replica, now_s),
    comparisonText(replica, now_s),
  ];
}

function notesOf(site: string, { name, role, removed, error, standby }: Replica): readonly string[] {
  return [
    removed && `it was removed at site ${site}; remove it here too, or promote it by name`,
    role === 'diverged' &&
      !removed &&
      `save what you need of its disks, and then run skein site release ${site} ${name}`,
    error,
    standby?.comparison?.damage?.text,
    standby?.comparison?.error,
    standby?.obstacle,
    standby?.rehearsal?.error && `the rehearsal failed: ${standby.rehearsal.error}`,
    ...(standby?.warnings ?? []),
  ].flatMap((note) => (note ? `${name}: ${oneLine(note)}` : []));
}

const pointRows = ({ name, points, before_restores = [] }: Replica, now_s: number): string[][] =>
  points.map(({ id, time, size_bytes, local, doubt }) => [
    name,
    id,
    // The data of a recovery point made at this site dates from when the guest last ran here, which may be
    // long before the point was saved.
    `${local ? 'at least ' : ''}${span(now_s - time)}`,
    `${(size_bytes / bytes_per_mib).toFixed(1)} MiB`,
    `${local ? 'this site' : 'other site'}${before_restores.includes(id) ? ', before a restore' : ''}${doubt ? ', DOUBTFUL' : ''}`,
  ]);

function siteLines(site: Site, now_s: number, with_points: boolean): readonly string[] {
  // After an upgrade, the agent may still run the earlier release, which sends no `conflicts`.
  const { replicas, link, conflicts = [] } = site;
  const there = link === 'up' ? 'There' : 'There (last known)';
  const notes = [
    ...conflicts.map(
      ({ name, reason }) => `${name}: conflict: ${reason}; shut the guest down at one of the sites`,
    ),
    ...replicas.flatMap((replica) => notesOf(site.name, replica)),
  ];
  return [
    ...summary(site),
    ...table(
      ['Instance', 'Here', there, 'Age', 'Every', 'Points', 'Oldest', 'Rehearsal', 'Compared'],
      replicas.map((replica) => replicaRow(replica, now_s)),
    ),
    ...(notes.length > 0 ? ['', ...notes] : []),
    ...table(
      ['Instance', 'Recovery point', 'Age', 'Size', 'From'],
      with_points ? replicas.flatMap((replica) => pointRows(replica, now_s)) : [],
    ),
  ];
}

async function status(
  session: Session,
  name: string | undefined,
  { points = false }: { readonly points?: boolean },
): Promise<void> {
  const sites = (await session.call('site.status', {})).filter((site) => site.name === (name ?? site.name));
  if (name !== undefined && sites.length === 0)
    throw new CliError(
      `there is no site ${JSON.stringify(name)}`,
      'skein site list',
      exitOfCode('not-found'),
    );
  if (session.globals.json) return session.printJson(sites);
  if (sites.length === 0) return session.print('There is no other site. To add one: skein site add NAME');
  const now_s = session.terminal.now_ms() / 1000;
  session.printLines(sites.flatMap((site) => ['', ...siteLines(site, now_s, points)]).slice(1));
}

export function addStatusCommand(site: Command, wrap: Wrap): void {
  addExamples(site.command('status'), 'skein site status', 'skein site status prod --points')
    .description('show the link, the age of each standby, its last rehearsal, and whether all could start')
    .argument('[site]')
    .option('--points', 'also list the recovery points that this site stores')
    .action(wrap(status));
}
