/**
 * This host's part in `skein ha disarm`, and in a planned loss of the quorum (docs/internals/fencing.md, "Disarming"): its agent and keeper let guests run on without a lease.
 * Guarantees: they do so only after the log says that silence proves nothing of this node; and the log says that it does
 * again only after the keeper is armed. A host that is cut off when the cluster arms again stays as it is.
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
  /** A live lease, and all is applied that was committed when it was granted: what the state says holds now. */
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

export interface Disarm {
  isArmed(): boolean;
  /** Entries were applied, or a lease was granted. */
  wake(): void;
  stop(): void;
}

const retry_ms = 1_000;

export function createDisarm(deps: DisarmDeps): Disarm {
  const { env, state, keeper } = deps;
  let armed = keeper.armed;
  let busy = false;
  let cancel: () => void = () => undefined;

  async function follow(): Promise<void> {
    const since = state.get('nodes', deps.node_uuid)?.disarmed;
    const off = isDisarmInEffect(state.get('meta', meta_key), since);
    if (off) {
      armed = false;
      await keeper.setArmed(false);
      env.log('warn', 'HA is disarmed: guests keep running without a lease');
      return;
    }
    // Under a live lease: otherwise the keeper would end them all at once.
    await keeper.setArmed(true);
    armed = true;
    if (since === undefined) return;
    await deps.propose({ type: 'node-armed', time: env.wall_s(), uuid: deps.node_uuid, id: since });
    env.log('warn', 'HA is armed again');
  }

  function isSettled(): boolean {
    const since = state.get('nodes', deps.node_uuid)?.disarmed;
    const off = isDisarmInEffect(state.get('meta', meta_key), since);
    return off ? !armed : armed && since === undefined;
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
