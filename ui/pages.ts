/** The table of pages. The first path that matches is shown, and each page's code is loaded on demand. */

import type { ComponentType } from 'preact';
import type { Role } from '../src/config/projects/project-schemas.ts';
import { hasRights, isMember, type Right, read_all, read_backup_files, session } from './api/session.ts';
import type { IconName } from './components/icon.tsx';
import type { PageProps } from './shell/router.ts';

export type { PageProps };

/** The sections of the side bar, in order. The first one has no heading. */
export const nav_groups = ['', 'Guests', 'Infrastructure', 'Protection', 'Operations'] as const;

export interface PageEntry {
  /** The path below `/ui`. `:name` matches one segment, and `:name?` matches an optional last segment. */
  readonly path: string;
  readonly title: string;
  /** The icon of the page in the side bar. Pages without one are not listed there. */
  readonly nav?: IconName;
  readonly group?: (typeof nav_groups)[number];
  /** A user who lacks one of these does not see the page. */
  readonly rights: readonly Right[];
  /** This role in any project opens the page without the rights. */
  readonly role?: Role;
  load(): Promise<ComponentType<PageProps>>;
}

const read_plans: readonly Right[] = ['node:read:*', 'instance:read:*'];

export const pages: readonly PageEntry[] = [
  {
    path: '/',
    title: 'Overview',
    rights: ['cluster:read'],
    nav: 'overview',
    load: () => import('./overview/overview-page.tsx').then((m) => m.OverviewPage),
  },
  {
    path: '/instances',
    title: 'Instances',
    role: 'viewer',
    rights: ['instance:read'],
    nav: 'instance',
    group: 'Guests',
    load: () => import('./instances/list-page.tsx').then((m) => m.InstanceListPage),
  },
  {
    path: '/projects',
    title: 'Projects',
    role: 'viewer',
    rights: read_all,
    nav: 'project',
    group: 'Guests',
    load: () => import('./projects/list-page.tsx').then((m) => m.ProjectListPage),
  },
  {
    path: '/projects/:name/:tab?',
    title: 'Project',
    role: 'viewer',
    rights: read_all,
    load: () => import('./projects/project-page.tsx').then((m) => m.ProjectPage),
  },
  {
    path: '/nodes',
    title: 'Nodes',
    rights: ['node:read'],
    nav: 'node',
    group: 'Infrastructure',
    load: () => import('./nodes/list-page.tsx').then((m) => m.NodeListPage),
  },
  {
    path: '/nodes/:name/:tab?',
    title: 'Node',
    rights: ['node:read'],
    load: () => import('./nodes/node-page.tsx').then((m) => m.NodePage),
  },
  {
    path: '/storage',
    title: 'Storage',
    rights: ['cluster:read', 'node:read:*', 'instance:read'],
    nav: 'storage',
    group: 'Infrastructure',
    load: () => import('./storage/storage-page.tsx').then((m) => m.StoragePage),
  },
  {
    path: '/devices',
    title: 'Devices',
    rights: read_all,
    nav: 'device',
    group: 'Infrastructure',
    load: () => import('./devices/devices-page.tsx').then((m) => m.DevicesPage),
  },
  {
    path: '/networks',
    title: 'Networks',
    rights: ['network:read'],
    nav: 'network',
    group: 'Infrastructure',
    load: () => import('./networks/networks-page.tsx').then((m) => m.NetworksPage),
  },
  {
    path: '/networks/:name',
    title: 'Network',
    rights: ['network:read'],
    load: () => import('./networks/network-page.tsx').then((m) => m.NetworkPage),
  },
  {
    path: '/security-groups',
    title: 'Security groups',
    role: 'viewer',
    rights: read_all,
    nav: 'shield',
    group: 'Guests',
    load: () => import('./firewall/firewall-page.tsx').then((m) => m.FirewallPage),
  },
  {
    path: '/security-groups/:tab',
    title: 'Security groups',
    role: 'viewer',
    rights: read_all,
    load: () => import('./firewall/firewall-page.tsx').then((m) => m.FirewallPage),
  },
  {
    path: '/images',
    title: 'Images',
    role: 'viewer',
    rights: ['cluster:read'],
    nav: 'image',
    group: 'Guests',
    load: () => import('./images/images-page.tsx').then((m) => m.ImagesPage),
  },
  {
    path: '/backups',
    title: 'Backups',
    role: 'viewer',
    rights: ['instance:read:*'],
    nav: 'backup',
    group: 'Protection',
    load: () => import('./backups/backups-page.tsx').then((m) => m.BackupsPage),
  },
  {
    path: '/backups/:tab',
    title: 'Backups',
    role: 'viewer',
    rights: ['instance:read:*'],
    load: () => import('./backups/backups-page.tsx').then((m) => m.BackupsPage),
  },
  {
    path: '/backups/files/:target/:instance/:id',
    title: 'Files',
    rights: read_backup_files,
    load: () => import('./backups/files-page.tsx').then((m) => m.FilesPage),
  },
  {
    path: '/sites',
    title: 'Sites',
    rights: ['cluster:read', ...read_plans],
    nav: 'site',
    group: 'Protection',
    load: () => import('./sites/sites-page.tsx').then((m) => m.SitesPage),
  },
  {
    path: '/jobs',
    title: 'Jobs',
    rights: [],
    nav: 'job',
    group: 'Operations',
    load: () => import('./jobs/list-page.tsx').then((m) => m.JobListPage),
  },
  {
    path: '/jobs/:id',
    title: 'Job',
    rights: [],
    load: () => import('./jobs/job-page.tsx').then((m) => m.JobPage),
  },
  {
    path: '/maintenance',
    title: 'Maintenance',
    rights: read_plans,
    nav: 'plan',
    group: 'Operations',
    load: () => import('./maintenance/maintenance-page.tsx').then((m) => m.MaintenancePage),
  },
  {
    path: '/maintenance/:tab',
    title: 'Maintenance',
    rights: read_plans,
    load: () => import('./maintenance/maintenance-page.tsx').then((m) => m.MaintenancePage),
  },
  {
    path: '/maintenance/jobs/:id',
    title: 'Maintenance',
    rights: read_plans,
    load: () => import('./maintenance/run-page.tsx').then((m) => m.RunPage),
  },
  {
    path: '/failovers',
    title: 'Failovers',
    rights: read_plans,
    nav: 'clock',
    group: 'Protection',
    load: () => import('./failovers/failovers-page.tsx').then((m) => m.FailoversPage),
  },
  {
    path: '/settings',
    title: 'Settings',
    rights: ['cluster:read'],
    nav: 'settings',
    group: 'Operations',
    load: () => import('./settings/settings-page.tsx').then((m) => m.SettingsPage),
  },
  {
    path: '/settings/:tab',
    title: 'Settings',
    rights: ['cluster:read'],
    load: () => import('./settings/settings-page.tsx').then((m) => m.SettingsPage),
  },
  {
    path: '/groups',
    title: 'Node groups',
    rights: ['group:read'],
    load: () => import('./groups/groups-page.tsx').then((m) => m.GroupsPage),
  },
  {
    path: '/instances/:name/:tab?',
    title: 'Instance',
    role: 'viewer',
    rights: ['instance:read'],
    load: () => import('./instances/instance-page.tsx').then((m) => m.InstancePage),
  },
  {
    path: '/create',
    title: 'Create instance',
    role: 'operator',
    rights: ['instance:create'],
    load: () => import('./create/create-page.tsx').then((m) => m.CreatePage),
  },
  {
    path: '/account',
    title: 'Account',
    rights: [],
    load: () => import('./account/account-page.tsx').then((m) => m.AccountPage),
  },
];

export const mayOpen = ({ path, rights, role }: PageEntry): boolean =>
  session.value?.overview_only ? path === '/' : hasRights(rights) || (role !== undefined && isMember(role));
