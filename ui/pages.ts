/** The table of pages. The first path that matches is shown, and each page's code is loaded on demand. */

import type { ComponentType } from 'preact';
import type { IconName } from './components/icon.tsx';
import type { PageProps } from './shell/router.ts';

export type { PageProps };

export interface PageEntry {
  /** Below `/ui`. `:name` matches one segment, and `:name?` matches an optional last segment. */
  readonly path: string;
  readonly title: string;
  /** The icon of the page in the side bar. Pages without one are not listed there. */
  readonly nav?: IconName;
  load(): Promise<ComponentType<PageProps>>;
}

export const pages: readonly PageEntry[] = [
  {
    path: '/',
    title: 'Overview',
    nav: 'overview',
    load: () => import('./overview/overview-page.tsx').then((m) => m.OverviewPage),
  },
  {
    path: '/instances',
    title: 'Instances',
    nav: 'instance',
    load: () => import('./instances/list-page.tsx').then((m) => m.InstanceListPage),
  },
  {
    path: '/nodes',
    title: 'Nodes',
    nav: 'node',
    load: () => import('./nodes/list-page.tsx').then((m) => m.NodeListPage),
  },
  {
    path: '/nodes/:name/:tab?',
    title: 'Node',
    load: () => import('./nodes/node-page.tsx').then((m) => m.NodePage),
  },
  {
    path: '/storage',
    title: 'Storage',
    nav: 'storage',
    load: () => import('./storage/storage-page.tsx').then((m) => m.StoragePage),
  },
  {
    path: '/networks',
    title: 'Networks',
    nav: 'network',
    load: () => import('./networks/networks-page.tsx').then((m) => m.NetworksPage),
  },
  {
    path: '/images',
    title: 'Images',
    nav: 'image',
    load: () => import('./images/images-page.tsx').then((m) => m.ImagesPage),
  },
  {
    path: '/jobs',
    title: 'Jobs',
    nav: 'job',
    load: () => import('./jobs/list-page.tsx').then((m) => m.JobListPage),
  },
  { path: '/jobs/:id', title: 'Job', load: () => import('./jobs/job-page.tsx').then((m) => m.JobPage) },
  {
    path: '/maintenance',
    title: 'Maintenance',
    nav: 'plan',
    load: () => import('./maintenance/maintenance-page.tsx').then((m) => m.MaintenancePage),
  },
  {
    path: '/maintenance/:tab',
    title: 'Maintenance',
    load: () => import('./maintenance/maintenance-page.tsx').then((m) => m.MaintenancePage),
  },
  {
    path: '/maintenance/jobs/:id',
    title: 'Maintenance',
    load: () => import('./maintenance/run-page.tsx').then((m) => m.RunPage),
  },
  {
    path: '/failovers',
    title: 'Failovers',
    nav: 'clock',
    load: () => import('./failovers/failovers-page.tsx').then((m) => m.FailoversPage),
  },
  {
    path: '/instances/:name/:tab?',
    title: 'Instance',
    load: () => import('./instances/instance-page.tsx').then((m) => m.InstancePage),
  },
  {
    path: '/create',
    title: 'Create instance',
    load: () => import('./create/create-page.tsx').then((m) => m.CreatePage),
  },
  {
    path: '/account',
    title: 'Account',
    load: () => import('./account/account-page.tsx').then((m) => m.AccountPage),
  },
];
