/** The kinds of objects that the search covers. Each is loaded only if the user may open its page. */

import { call } from '../api/calls.ts';
import { get, query } from '../api/client.ts';
import { hasRights, mayCall, type Right, read_all } from '../api/session.ts';
import { loadJobs } from '../jobs/load-jobs.ts';
import { mayOpen, pages } from '../pages.ts';
import { href } from '../shell/router.ts';
import type { Found } from './rank.ts';

type Row = { readonly name: string } & Readonly<Record<string, unknown>>;

interface Source {
  readonly kind: string;
  /** The path of its entry in the table of pages. */
  readonly page: string;
  /** The rights that are needed in addition to those of the page. */
  readonly rights?: readonly Right[];
  load(): Promise<readonly Omit<Found, 'kind'>[]>;
}

const queried =
  (what: string, fields: readonly string[], urlOf: (row: Row) => string): Source['load'] =>
  async () =>
    (await query<Row>(what, ['name', ...fields])).map((row) => ({
      name: row.name,
      url: urlOf(row),
      details: fields.flatMap((field) => row[field]).filter((value) => typeof value === 'string'),
    }));

const named = (rows: readonly { readonly name: string }[], url: string): Omit<Found, 'kind'>[] =>
  rows.map(({ name }) => ({ name, url, details: [] }));

const listed =
  (route: string, ...segments: readonly string[]): Source['load'] =>
  async () =>
    named(await get<Row[]>(`/skein/v1/${route}`), href(...segments));

const below =
  (section: string) =>
  ({ name }: Row): string =>
    href(section, name);

const sources: readonly Source[] = [
  {
    kind: 'Instance',
    page: '/instances',
    load: queried(
      'instance',
      ['addresses', 'nic.macs', 'tags', 'project', 'pnode', 'description'],
      below('instances'),
    ),
  },
  { kind: 'Node', page: '/nodes', load: queried('node', ['pip', 'tags'], below('nodes')) },
  {
    kind: 'Network',
    page: '/networks',
    load: queried('network', ['network', 'network6'], below('networks')),
  },
  { kind: 'Project', page: '/projects', load: queried('project', ['description'], below('projects')) },
  { kind: 'Node group', page: '/groups', load: queried('group', [], () => href('groups')) },
  { kind: 'Image', page: '/images', load: queried('image', [], () => href('images')) },
  {
    kind: 'Security group',
    page: '/security-groups',
    load: queried('firewall', ['description'], () => href('security-groups')),
  },
  {
    kind: 'Snapshot',
    page: '/instances',
    load: queried('snapshot', ['instance', 'description'], (row) =>
      href('instances', String(row['instance']), 'snapshots'),
    ),
  },
  {
    kind: 'Backup target',
    page: '/backups',
    rights: ['cluster:read'],
    load: listed('backup-targets', 'backups', 'targets'),
  },
  {
    kind: 'Backup schedule',
    page: '/backups',
    rights: read_all,
    load: listed('backup-schedules', 'backups', 'schedules'),
  },
  {
    kind: 'Site',
    page: '/sites',
    load: async () =>
      named(await (mayCall() ? call('site.list', {}) : get<Row[]>('/skein/v1/sites')), href('sites')),
  },
  {
    kind: 'Replication rule',
    page: '/sites',
    rights: read_all,
    load: queried('replication', ['site'], () => href('sites')),
  },
  { kind: 'User', page: '/settings', rights: ['cluster:modify'], load: listed('users', 'settings', 'users') },
  {
    kind: 'API token',
    page: '/settings',
    rights: ['cluster:modify'],
    load: listed('tokens', 'settings', 'tokens'),
  },
  {
    kind: 'Alert target',
    page: '/settings',
    rights: ['cluster:modify'],
    load: listed('alert-targets', 'settings', 'alerts'),
  },
  {
    kind: 'Page',
    page: '/account',
    load: async () =>
      pages
        .filter((page) => !page.path.includes(':') && mayOpen(page))
        .map(({ title, path }) => ({ name: title, url: `/ui${path}`, details: [] })),
  },
  {
    kind: 'Job',
    page: '/jobs',
    load: async () =>
      (await loadJobs()).map(({ id, title }) => ({
        name: String(id),
        url: href('jobs', id),
        details: [],
        note: title,
      })),
  },
];

export const usableSources = (): readonly Source[] =>
  sources.filter(
    ({ page, rights = [] }) => hasRights(rights) && pages.some((each) => each.path === page && mayOpen(each)),
  );
