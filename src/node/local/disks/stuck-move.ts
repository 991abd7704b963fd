/**
 * Ends a guest that cannot leave the old volumes of its moved mirrors, and is paused for that reason. The new
 * disks have every acknowledged write, so automatic repair restarts it from them.
 */
import type { StateView } from '../../../config/api.ts';
import { isWatcherPaused } from '../../../config/ha/watcher-pause.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { NodeVerbs } from '../../../ops/verbs/node-verbs.ts';
import type { Env } from '../../../runtime/env.ts';
import type { Drivers } from '../../base/host/drivers.ts';

interface Deps {
  readonly env: Pick<Env, 'log' | 'wall_s'>;
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'hypervisors'>;
  isCurrent(): boolean;
}

/** Call it only after `disk.settle` has failed several times. */
export async function endIfStuck(deps: Deps, args: NodeVerbs['disk.settle']['args']): Promise<void> {
  const { env, state, drivers } = deps;
  const driver = drivers.hypervisors.get(state.get('instances', args.instance)?.hypervisor ?? '');
  if (driver === undefined || args.replaced === undefined) return;
  const guest = (await driver.list()).find(({ uuid }) => uuid === args.instance);
  // A guest whose storage is full continues when there is space.
  if (guest?.state !== 'paused' || guest.full_disks !== undefined || !deps.isCurrent()) return;
  const instance = state.get('instances', args.instance);
  if (instance?.owner.epoch !== guest.epoch || instance.migration) return;
  if (!args.volumes.every((volume) => instance.disks.includes(volume))) return;
  if (isWatcherPaused(state.get('cluster', cluster_key)?.tags ?? [], env.wall_s())) return;
  env.log(
    'error',
    'restarting a guest: it is paused, and cannot release the volumes that it has moved from',
    { guest: guest.name },
  );
  await driver.stop(guest.name, 0);
}
