/**
 * Decides whether the mirrored disks of a stopped instance may be synchronized (docs/internals/mirror.md,
 * "Stopped instances"). The function has no side effects.
 */

import { secondaryRefusal } from '../copies/secondary.ts';
import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { outdatedReplicas } from './generations.ts';

/**
 * Returns why the disks are not synchronized, as a clause that can follow "because". Returns null if nothing
 * prevents it.
 */
export function stoppedSyncObstacle(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  const obstacle = stoppedRecordObstacle(state, instance);
  if (obstacle !== null || secondaryRefusal(state, instance, 'resync') === null) return obstacle;
  return `its secondary replica may be the only good one (skein instance why ${instance.name})`;
}

/** Like {@link stoppedSyncObstacle}, for recording replicas as in sync when nothing has to be copied. */
export function stoppedRecordObstacle(state: Pick<TableReader, 'get'>, instance: Instance): string | null {
  if (!levelHas(state.get('cluster', cluster_key)?.feature_level ?? 1, 'syncing a stopped instance'))
    return 'the cluster has not been upgraded (skein cluster upgrade)';
  if (instance.forthcoming) return 'it has no disks yet';
  if (instance.overwritten_by !== undefined) return 'a rollback or restore of its disks has not finished';
  const [outdated] = outdatedReplicas(state, instance);
  if (outdated !== undefined) return outdated;
  for (const uuid of instance.disks) {
    const { nodes = [], activated, own_failed, doubted } = state.get('disks', uuid)?.mirror ?? {};
    if (activated) return `its disks are activated (skein instance deactivate-disks ${instance.name})`;
    if (own_failed || doubted) return 'its primary replica may be damaged or out of date';
    const away = nodes
      .map((node) => state.get('nodes', node))
      .find((node) => node?.offline || node?.health === 'lost' || node?.health === 'fenced');
    if (away !== undefined) return `node ${away.name} is down or offline`;
  }
  return null;
}
