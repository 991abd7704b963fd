/**
 * Records in the Raft log which guests a keeper (a host's supervisor process) has released. It has killed
 * those guests, and promises never to start them again under the same epoch, which is an instance's ownership
 * counter (docs/internals/fencing.md, "Release by the keeper"). Other nodes may then start them at once.
 *
 * It records the releases of this host's keeper, and those that keepers without an agent send here. This
 * host's own are retried until the log has them, because the guests cannot run here again without a new
 * epoch.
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
  /** Records a release whose signature was already verified. It resolves when the Raft log has it. */
  take(release: Release): Promise<void>;
  /** Call it after entries were applied or a lease was granted. */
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

  /**
   * The instances that this host's keeper has released, and that the Raft log does not mark as released yet.
   */
  function unrecorded(): Release['epochs'] {
    const { released } = keeper;
    if (Object.keys(released).length === 0) return [];
    return state.find('instances', `owner ${deps.node_uuid}`).flatMap(({ uuid, owner, released: told }) => {
      const is_this_boot = owner.boot === keeper.boot;
      if (!is_this_boot || owner.epoch > (released[uuid] ?? 0) || told !== undefined) return [];
      return [{ uuid, epoch: owner.epoch }];
    });
  }

  function wake(): void {
    if (busy) return;
    const epochs = unrecorded();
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
