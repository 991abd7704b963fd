import { query } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Notice } from '../components/states.tsx';
import { href } from '../shell/router.ts';

export function useAllowsAnonymous(): boolean {
  const load = () => query<{ require_authentication: boolean | null }>('cluster', ['require_authentication']);
  const cluster = useResource('require authentication', load, { on: ['job'] }).data?.[0];
  return cluster !== undefined && !cluster.require_authentication;
}

/** Warns that the API allows anonymous clients, in which case limiting a user's rights hides nothing. */
export function AnonymousNotice() {
  if (!useAllowsAnonymous()) return null;
  return (
    <Notice>
      The cluster lets API clients list nodes, instances and jobs without credentials. To prevent that, turn
      on “Require authentication” in the <a href={href('settings', 'cluster')}>cluster settings</a>.
    </Notice>
  );
}
