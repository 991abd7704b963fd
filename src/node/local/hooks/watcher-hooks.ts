/**
 * Periodically runs the `watcher` hook scripts on this node, as Ganeti's watcher (its periodic repair job)
 * does on each of its runs. They do not run while an administrator has paused the watcher. Nothing waits for
 * them.
 */
import type { StateView } from '../../../config/api.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { HookDriver } from '../../../drivers/hooks/types.ts';
import type { Env } from '../../../runtime/env.ts';

const pause_ms = 5 * 60_000;
const never = new AbortController().signal;

/**
 * Returns a function to call at every heartbeat (lease renewal) of this node. It runs the scripts if the
 * interval has passed.
 */
export function createWatcherHooks(
  env: Pick<Env, 'log' | 'now_ms' | 'wall_s'>,
  state: Pick<StateView, 'get'>,
  driver: Pick<HookDriver, 'run'>,
): () => void {
  // The first run is delayed, because the Raft log may not have been applied yet, and may say that the
  // watcher is paused.
  let next_ms = env.now_ms() + pause_ms;

  async function run(): Promise<void> {
    next_ms = Number.POSITIVE_INFINITY;
    const hook = 'watcher';
    try {
      for (const { script, problem } of await driver.run(hook, null, {}, never))
        if (problem !== '') env.log('warn', 'hook failed', { hook, script, problem });
    } catch (error) {
      env.log('warn', 'cannot run hooks', { hook, error: (error as Error).message });
    }
    next_ms = env.now_ms() + pause_ms;
  }

  return () => {
    if (env.now_ms() < next_ms) return;
    const cluster = state.get('cluster', cluster_key);
    if (cluster && !isWatcherPaused(cluster.tags, env.wall_s())) void run();
  };
}
