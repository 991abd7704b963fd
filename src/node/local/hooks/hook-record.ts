/**
 * Has the log say for which operations this host has hook scripts, so that nobody asks a host that has none.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { HookDriver } from '../../../drivers/hooks/types.ts';
import type { Env } from '../../../runtime/env.ts';

export interface HookRecordDeps {
  readonly env: Pick<Env, 'log' | 'now_ms' | 'wall_s'>;
  readonly state: Pick<StateView, 'get'>;
  readonly driver: Pick<HookDriver, 'list'>;
  readonly node_uuid: string;
  /** Whether the state here is that of now. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

/** A script that is put there is seen after this at the latest, and a renewal of the lease. */
const poll_every_ms = 5_000;

/** Returns what is to be called whenever the lease was renewed: it looks now and then. */
export function createHookRecord({ env, state, driver, node_uuid, ...deps }: HookRecordDeps): () => void {
  let next_ms = 0;

  async function refresh(): Promise<void> {
    const hooks = await driver.list();
    const node = state.get('nodes', node_uuid);
    if (node === undefined || (node.hooks ?? []).join() === hooks.join()) return;
    await deps.propose({ type: 'node-hooks', time: env.wall_s(), uuid: node_uuid, hooks });
  }

  return () => {
    if (env.now_ms() < next_ms || !deps.isCurrent()) return;
    next_ms = env.now_ms() + poll_every_ms;
    refresh().catch((error: Error) =>
      env.log('info', 'cannot record the hooks of this host yet', { error: error.message }),
    );
  };
}
