/**
 * This host's part in `skein ha disarm`, and in a planned loss of the quorum (docs/internals/fencing.md,
 * "Disarming"). While the host is disarmed, its agent and its keeper (the supervisor process) let guests run
 * without a lease, so the leader must not fail them over merely because the host is unreachable.
 *
 * The host therefore disarms only after the Raft log has marked it as disarmed, and that mark is removed only
 * after the keeper is armed again. A host that is unreachable when the period ends stays disarmed and marked.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import { isDisarmInEffect } from '../../../config/ha/fencing.ts';
import { meta_key } from '../../../config/keys.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import type { Env } from '../../../runtime/env.ts';

export interface DisarmDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get'>;
  readonly keeper: Pick<KeeperClient, 'armed' | 'setArmed'>;
  readonly node_uuid: string;
  /**
   * Whether the local state is current: the lease is valid, and every entry that was committed at its grant
   * has been applied.
   */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

export interface Disarm {
  isArmed(): boolean;
  /** Call it after entries were applied or a lease was granted. */
  wake(): void;
  stop(): void;
}

const retry_ms = 1_000;

export function createDisarm(deps: DisarmDeps): Disarm {
  const { env, state, keeper } = deps;
  let armed = keeper.armed;
  /**
   * A request that failed may have left the keeper armed, and it would then end the guests when the lease
   * expires.
   */
  let is_keeper_disarmed = !keeper.armed;
  let busy = false;
  let cancel: () => void = () => undefined;

  async function follow(): Promise<void> {
    const since = state.get('nodes', deps.node_uuid)?.disarmed;
    const off = isDisarmInEffect(state.get('meta', meta_key), since);
    if (off) {
      armed = false;
      await keeper.setArmed(false);
      is_keeper_disarmed = true;
      env.log('warn', 'HA is disarmed: guests keep running without a lease');
      return;
    }
    is_keeper_disarmed = false;
    // This needs a valid lease, which `wake` has checked. Without one, the keeper would kill all HA-managed
    // guests at once.
    await keeper.setArmed(true);
    armed = true;
    if (since === undefined) return;
    await deps.propose({ type: 'node-armed', time: env.wall_s(), uuid: deps.node_uuid, id: since });
    env.log('warn', 'HA is armed again');
  }

  function isSettled(): boolean {
    const since = state.get('nodes', deps.node_uuid)?.disarmed;
    const off = isDisarmInEffect(state.get('meta', meta_key), since);
    return off ? is_keeper_disarmed : armed && since === undefined;
  }

  function wake(): void {
    if (busy || isSettled() || !deps.isCurrent()) return;
    busy = true;
    follow().then(
      () => {
        busy = false;
        wake();
      },
      (error: Error) => {
        env.log('info', 'arming or disarming HA failed; retrying', { error: error.message });
        cancel = env.after(retry_ms, () => {
          busy = false;
          wake();
        });
      },
    );
  }

  return {
    isArmed: () => armed,
    wake,
    stop() {
      busy = true;
      cancel();
    },
  };
}
