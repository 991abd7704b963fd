/**
 * Has the log say which guests a host has given up for good (docs/internals/fencing.md, "Evidence", `released`), so that others may start
 * them at once: for this host's own keeper, and for those whose agent is gone. What a keeper has promised is told until
 * the log has it, since this host can never start it again under that epoch.
 */
import type { StateView } from '../../../config/api.ts';
import type { Command } from '../../../config/commands.ts';
import type { KeeperClient } from '../../../keeper/keeper-client.ts';
import type { Release } from '../../../keeper/release.ts';
import type { Env } from '../../../runtime/env.ts';

export interface ReleaseRecordDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get' | 'find'>;
  readonly keeper: Pick<KeeperClient, 'boot' | 'released'>;
  readonly node_uuid: string;
  isCurrent(): boolean;
  propose(command: Command): Promise<void>;
}

export interface ReleaseRecord {
  /** A release that is certain to be that node's. Resolves when it is in the log. */
  take(release: Release): Promise<void>;
  /** Entries were applied, or a lease was granted. */
  wake(): void;
  stop(): void;
}

const retry_ms = 2_000;

export function createReleaseRecord(deps: ReleaseRecordDeps): ReleaseRecord {
  const { env, state, keeper } = deps;
  let busy = false;
  let cancel: () => void = () => undefined;

  const take = ({ node, boot, epochs }: Release): Promise<void> => {
    const name = state.get('nodes', node)?.name ?? node;
    const text = `the keeper of ${name} has stopped the instance (boot ${boot}) and released it for failover`;
    return deps.propose({ type: 'instances-released', time: env.wall_s(), node, boot, epochs, text });
  };

  /** This host's own, of which the log does not know that they are over. */
  function untold(): Release['epochs'] {
    const { released } = keeper;
    if (Object.keys(released).length === 0) return [];
    return state.find('instances', `owner ${deps.node_uuid}`).flatMap(({ uuid, owner, released: told }) => {
      const over = owner.boot === keeper.boot;
      if (!over || owner.epoch > (released[uuid] ?? 0) || told !== undefined) return [];
      return [{ uuid, epoch: owner.epoch }];
    });
  }

  function wake(): void {
    if (busy) return;
    const epochs = untold();
    if (epochs.length === 0 || !deps.isCurrent()) return;
    busy = true;
    take({ node: deps.node_uuid, boot: keeper.boot, epochs }).then(
      () => {
        busy = false;
        wake();
      },
      (error: Error) => {
        env.log('info', 'cannot record the released instances yet', { error: error.message });
        cancel = env.after(retry_ms, () => {
          busy = false;
          wake();
        });
      },
    );
  }

  return {
    take,
    wake,
    stop() {
      busy = true;
      cancel();
    },
  };
}
