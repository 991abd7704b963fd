/** Shows the login page or the current page, depending on the session. */
import type { ComponentType } from 'preact';
import { useEffect, useErrorBoundary, useState } from 'preact/hooks';
import { LoginPage } from '../account/login-page.tsx';
import { followEvents } from '../api/events.ts';
import { loadSession, session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { closeDialog, DialogHost } from '../components/dialog.tsx';
import { Page } from '../components/page.tsx';
import { Empty, Notice, Spinner } from '../components/states.tsx';
import { Toasts } from '../components/toast.tsx';
import { mayOpen, type PageEntry, type PageProps, pages } from '../pages.ts';
import { Layout } from './layout.tsx';
import { current_path, href, matchPath, navigate } from './router.ts';

const loaded_pages = new Map<PageEntry, ComponentType<PageProps>>();

function LazyPage({ entry, params }: PageProps & { readonly entry: PageEntry }) {
  const [render_error] = useErrorBoundary();
  const [outcome, setOutcome] = useState<Error | 'loaded' | null>(null);
  useEffect(() => {
    entry.load().then((component) => {
      loaded_pages.set(entry, component);
      setOutcome('loaded');
    }, setOutcome);
  }, [entry]);
  const error = render_error ?? (outcome instanceof Error ? outcome : null);
  const Component = loaded_pages.get(entry);
  if (!error) return Component ? <Component params={params} /> : <Spinner />;
  return (
    <Page title={entry.title} actions={<Button onClick={() => location.reload()}>Reload</Button>}>
      <Notice tone="bad">
        This page cannot be shown. The node may have been upgraded. ({String(error)})
      </Notice>
    </Page>
  );
}

/** A user who may not see the overview starts on the first page of their side bar. */
function ForbiddenPage({ entry }: { readonly entry: PageEntry }) {
  const leave = entry.path === '/' || session.value?.overview_only;
  const home = `/ui${pages.find((page) => page.nav && mayOpen(page))?.path ?? '/account'}`;
  useEffect(() => {
    if (leave) navigate(home, { replace: true });
  }, [leave]);
  if (leave) return null;
  return (
    <Page title={entry.title}>
      <Empty title="You do not have the right to see this page">
        It needs {entry.rights.join(', ')}
        {entry.role && `, or the role ${entry.role} in a project`}. <a href={home}>Go to the start page.</a>
      </Empty>
    </Page>
  );
}

function CurrentPage() {
  const path = current_path.value;
  useEffect(() => closeDialog, [path]);
  for (const entry of pages) {
    const params = matchPath(entry.path, path);
    // The tabs of one object share their page's state, but different objects do not.
    const key = JSON.stringify([entry.path, { ...params, tab: '' }]);
    if (params && !mayOpen(entry)) return <ForbiddenPage entry={entry} />;
    if (params) return <LazyPage key={key} entry={entry} params={params} />;
  }
  return (
    <Page title="Page not found">
      <Empty title="There is no page at this address">
        <a href={href('instances')}>Go to the instances</a>
      </Empty>
    </Page>
  );
}

function LoggedIn() {
  // A session that began without a leader gains its rights once there is one.
  useEffect(followEvents, [session.value?.overview_only]);
  const { rights = [], projects = [], overview_only } = session.value ?? {};
  const needs_roles = rights.length === 0 && !overview_only;
  // Reload the session on each navigation, because somebody else may grant or revoke a role at any time.
  useEffect(() => {
    if (needs_roles || projects.length > 0) void loadSession();
  }, [current_path.value]);
  return (
    <Layout>
      {needs_roles && projects.length === 0 && (
        <Notice>You have no rights yet. Ask an administrator for a role in a project.</Notice>
      )}
      <CurrentPage />
      <DialogHost />
      <Toasts />
    </Layout>
  );
}

export function App() {
  if (session.value) return <LoggedIn />;
  if (session.value === null) return <LoginPage />;
  return (
    <main class="centered">
      <Spinner />
    </main>
  );
}
