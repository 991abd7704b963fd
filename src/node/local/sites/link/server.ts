/** Listens for other sites, but only while the cluster has one. */

import type { LinkListener } from '../../../../drivers/site-link/types.ts';
import { startHeldExpiry } from '../transfer/held-expiry.ts';
import type { SiteHandlers, SiteWorld } from '../types.ts';
import { createLinkService } from './service.ts';

const retry_ms = 10_000;

export interface SiteServer {
  /** Call when entries were applied. */
  wake(): void;
  stop(): void;
}

export function startSiteServer(world: SiteWorld, handlers: Partial<SiteHandlers>): SiteServer {
  const { env, state, drivers } = world;
  const stopExpiry = startHeldExpiry(world);
  let listener: LinkListener | null = null;
  let is_opening = false;
  let is_stopped = false;
  let cancelRetry: () => void = () => undefined;

  function opened(result: LinkListener | null): void {
    listener = result;
    is_opening = false;
    wake();
  }

  function wake(): void {
    if (is_stopped || state.list('sites').length === 0) {
      listener?.close();
      listener = null;
    } else if (listener === null && !is_opening) {
      is_opening = true;
      drivers.site_link?.listen(createLinkService(world, handlers)).then(opened, (error: Error) => {
        env.log('warn', 'cannot listen for other sites', { error: error.message });
        if (!is_stopped) cancelRetry = env.after(retry_ms, () => opened(null));
      });
    }
  }

  wake();
  return {
    wake,
    stop() {
      is_stopped = true;
      cancelRetry();
      stopExpiry();
      wake();
    },
  };
}
