/** The table of pages. The first path that matches is shown, and each page's code is loaded on demand. */
import type { ComponentType } from 'preact';
import type { IconName } from './components/icon.tsx';

export interface PageProps {
  readonly params: Readonly<Record<string, string>>;
}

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
    path: '/instances',
    title: 'Instances',
    nav: 'instance',
    load: () => import('./instances/list-page.tsx').then((m) => m.InstanceListPage),
  },
];
