/** The frame around every page: the side bar, which becomes a menu on a phone, and the connection banner. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { connection } from '../api/events.ts';
import { node_silent } from '../api/liveness.ts';
import { logOut, session } from '../api/session.ts';
import { Button } from '../components/button.tsx';
import { Icon, type IconName, Logo } from '../components/icon.tsx';
import { Notice } from '../components/states.tsx';
import { toast } from '../components/toast.tsx';
import { mayOpen, nav_groups, pages } from '../pages.ts';
import { SearchButton } from '../search/search-button.tsx';
import { ActiveJobs } from './active-jobs.tsx';
import { current_path, href } from './router.ts';
import { SilentNode, useKnownNodes } from './silent-node.tsx';
import { ThemeButton } from './theme-button.tsx';

function NavLink({ path, icon, label }: { path: string; icon: IconName; label: string }) {
  const here = current_path.value === path || current_path.value.startsWith(`${path}/`);
  return (
    <a class="nav-link" href={`/ui${path}`} aria-current={here ? 'page' : undefined}>
      <Icon name={icon} />
      <span>{label}</span>
    </a>
  );
}

function NavGroup({ name }: { readonly name: string }) {
  const listed = pages.filter((page) => page.nav && (page.group ?? '') === name && mayOpen(page));
  if (listed.length === 0) return null;
  return (
    <div>
      {name && <div class="nav-heading">{name}</div>}
      {listed.map(({ path, nav, title }) => (
        <NavLink key={path} path={path} icon={nav!} label={title} />
      ))}
    </div>
  );
}

export function Layout({ children }: { readonly children: ComponentChildren }) {
  const menu_open = useSignal(false);
  const is_full = !session.value?.overview_only;
  useKnownNodes();
  useEffect(() => {
    menu_open.value = false;
  }, [current_path.value]);
  return (
    <div class="frame">
      <a class="skip-link" href="#content">
        Skip to the content
      </a>
      <header class={menu_open.value ? 'sidebar open' : 'sidebar'}>
        <div class="sidebar-head">
          <a class="brand" href={href()}>
            <Logo />
            <span>
              Skein<small>{session.value?.cluster_name}</small>
            </span>
          </a>
          {is_full && <ActiveJobs />}
          <button
            type="button"
            class="button quiet menu-toggle"
            aria-label="Menu"
            aria-expanded={menu_open.value}
            onClick={() => (menu_open.value = !menu_open.value)}
          >
            <Icon name="menu" />
          </button>
        </div>
        {is_full && <SearchButton />}
        <nav aria-label="Main">
          {nav_groups.map((name) => (
            <NavGroup key={name} name={name} />
          ))}
        </nav>
        <a class="nav-link" href="/ui/manual/" target="_blank" rel="noopener">
          <Icon name="info" />
          <span>Manual</span>
        </a>
        <div class="sidebar-foot">
          <NavLink path="/account" icon="user" label={session.value?.name ?? ''} />
          <ThemeButton />
          <Button
            kind="quiet"
            icon="logout"
            label="Log out"
            onClick={() =>
              logOut().catch((error: Error) => toast(`You are still logged in. ${error.message}`, 'bad'))
            }
          />
        </div>
      </header>
      <main id="content" tabIndex={-1}>
        <SilentNode />
        {connection.value === 'lost' && !node_silent.value && (
          <Notice tone="warn">
            Live updates from {location.host} have stopped, so this page may be out of date. Reconnecting…
          </Notice>
        )}
        {children}
      </main>
    </div>
  );
}
