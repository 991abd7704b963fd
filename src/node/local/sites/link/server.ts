/**
 * Listens for connections from paired clusters (sites), but only while this cluster has at least one site
 * configured.
 */

import type { LinkListener } from '../../../../drivers/site-link/types.ts';
import { startTask, type Task } from '../../../../runtime/task.ts';
import { startHeldExpiry } from '../transfer/held-expiry.ts';
import type { SiteHandlers, SiteWorld } from '../types.ts';
import { createLinkService } from './service.ts';

const retry_ms = 10_000;

export interface SiteServer {
  /** Call it whenever Raft log entries were applied. */
  wake(): void;
  stop(): void;
}

export function startSiteServer(world: SiteWorld, handlers: Partial<SiteHandlers>): SiteServer {
  const { env, state, drivers } = world;
  const stopExpiry = startHeldExpiry(world);
  let listener: LinkListener | null = null;
  const isWanted = (): boolean => !task.signal.aborted && state.list('sites').length > 0;
  const mustListen = (): boolean => listener === null && drivers.site_link !== undefined && isWanted();
  const task: Task = startTask(env, 'site-listener', {
    retry_ms,
    on_failure: ['warn', 'cannot listen for other sites'],
    async run() {
      if (mustListen()) listener = await drivers.site_link!.listen(createLinkService(world, handlers));
      wake();
    },
  });

  function wake(): void {
    if (!isWanted()) {
      listener?.close();
      listener = null;
    } else if (mustListen() && task.isIdle()) task.wake();
  }

  wake();
  return {
    wake,
    stop() {
      task.stop();
      stopExpiry();
      wake();
    },
  };
}
