/**
 * Records this host's watchdog in the Raft log (docs/internals/fencing.md, "Watchdog"). If its timeout is
 * longer than the cluster's `kill_ms`, the leader must wait longer before it fails this node's guests over.
 * No guest may start here until the log has that timeout.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { default_ha } from '../../../config/defaults.ts';
import { loggedLease } from '../../../config/ha/fencing.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import type { Env } from '../../../runtime/env.ts';

export interface WatchdogRecordDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get'>;
  readonly keeper: Pick<KeeperClient, 'boot' | 'watchdog' | 'fence_test'>;
  readonly node_uuid: string;
  /** Whether this node's copy of the state is current. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

export interface WatchdogRecord {
  /** Returns why no guest may start yet, or null. */
  refusal(): string | null;
  /** Call it after entries were applied or a lease was granted. */
  wake(): void;
  stop(): void;
}

const retry_ms = 2_000;

export function createWatchdogRecord(deps: WatchdogRecordDeps): WatchdogRecord {
  const { env, state, keeper } = deps;
  const { boot, watchdog, fence_test } = keeper;
  let busy = false;
  let cancel: () => void = () => undefined;

  function isRecorded(): boolean {
    const node = state.get('nodes', deps.node_uuid);
    // The Raft log still has an earlier boot of this node. The watchdog is recorded after the leader has
    // recorded this boot.
    if (node === undefined || node.boot !== boot) return true;
    const known = node.watchdog;
    if (watchdog === null) return known === undefined || (known.boot === boot && known.identity === '');
    return (
      known?.boot === boot &&
      known.identity === watchdog.identity &&
      known.timeout_ms >= watchdog.timeout_ms &&
      known.time_only === watchdog.time_only &&
      known.test?.boot === fence_test?.boot
    );
  }

  function wake(): void {
    if (busy || isRecorded() || !deps.isCurrent()) return;
    busy = true;
    const command: Command = {
      type: 'node-watchdog',
      time: env.wall_s(),
      uuid: deps.node_uuid,
      boot,
      watchdog: watchdog && { ...watchdog, test: fence_test },
    };
    deps.propose(command).then(
      () => {
        busy = false;
        wake();
      },
      (error: Error) => {
        env.log('info', 'cannot record the watchdog yet', { error: error.message });
        cancel = env.after(retry_ms, () => {
          busy = false;
          wake();
        });
      },
    );
  }

  return {
    refusal() {
      const ha = state.get('cluster', 'cluster')?.ha ?? default_ha;
      const { kill_ms } = loggedLease(ha, state.get('nodes', deps.node_uuid));
      if (watchdog === null || watchdog.timeout_ms <= kill_ms) return null;
      return `the cluster has not yet recorded this host's watchdog timeout of ${watchdog.timeout_ms / 1000} s`;
    },
    wake,
    stop() {
      busy = true;
      cancel();
    },
  };
}
