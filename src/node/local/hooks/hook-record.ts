/**
 * Records in the Raft log for which operations this host has hook scripts, so that jobs do not call hosts
 * that have none.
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
  /** Returns whether this node's state is up to date. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

/** The interval between checks. A new script is noticed at the first lease renewal after this interval. */
const poll_every_ms = 5_000;

/**
 * Returns a function to call after each lease renewal. It checks the hook scripts at most once per interval.
 */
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
