/**
 * Keeps the address bar and the current page in step. Plain links below `/ui/` change the page without a
 * reload.
 */
import { signal } from '@preact/signals';

export interface PageProps {
  readonly params: Readonly<Record<string, string>>;
}

const base = '/ui';
const currentPath = () => location.pathname.slice(base.length) || '/';

/** The path below `/ui`, still URL-encoded. */
export const current_path = signal(currentPath());
export const search_params = signal(new URLSearchParams(location.search));

/** The address of a page: `href('nodes', 'n1')` is `/ui/nodes/n1`. */
export const href = (...segments: readonly (string | number)[]): string =>
  `${base}/${segments.map(encodeURIComponent).join('/')}`;

function readLocation(): void {
  current_path.value = currentPath();
  search_params.value = new URLSearchParams(location.search);
}

export function navigate(url: string, { replace = false } = {}): void {
  if (replace) history.replaceState(null, '', url);
  else history.pushState(null, '', url);
  if (currentPath() !== current_path.value) scrollTo(0, 0);
  readLocation();
}

/** Returns the values of the pattern's parameters, or null if the path does not match. */
export function matchPath(pattern: string, path: string): Record<string, string> | null {
  const wanted = pattern.split('/').filter(Boolean);
  const given = path.split('/').filter(Boolean);
  if (given.length > wanted.length) return null;
  const params: Record<string, string> = {};
  for (const [at, part] of wanted.entries()) {
    const value = given[at];
    if (value === undefined) return part.endsWith('?') ? params : null;
    if (!part.startsWith(':') && part !== value) return null;
    try {
      if (part.startsWith(':')) params[part.slice(1).replace('?', '')] = decodeURIComponent(value);
    } catch {
      return null;
    }
  }
  return params;
}

export function startRouter(): void {
  addEventListener('popstate', readLocation);
  addEventListener('click', (event) => {
    const link = (event.target as Element).closest('a');
    const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
    if (!link || modified || event.defaultPrevented || link.target || link.download || link.hash) return;
    if (link.origin !== location.origin || !link.pathname.startsWith(`${base}/`)) return;
    event.preventDefault();
    navigate(link.href);
  });
}
