import { cluster_key } from '../../../config/keys.ts';
import { mirror_discards_level } from '../../../config/levels.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { MirroredDisk } from './disks.ts';

/**
 * Returns the part of a guest's mirror settings that allows discards. The feature level shows that the
 * secondary's host is upgraded, wherever the replica moves later. A gate can outlive that upgrade, so this
 * host's is asked too. It must know the disk already. It sends discards as zeros, which the other gate
 * executes in any version.
 */
export async function discardOption(
  { state, drivers }: Pick<ActionWorld, 'state' | 'drivers'>,
  { instance }: MirroredDisk,
): Promise<{ readonly may_discard?: true }> {
  const cluster = state.get('cluster', cluster_key);
  if (!cluster || (cluster.feature_level ?? 1) < mirror_discards_level) return {};
  if (fillHvParams(cluster, instance)['disk_discard'] !== 'unmap') return {};
  const statuses = await drivers.mirror.status();
  return statuses.some((one) => one.role === 'primary' && one.traffic) ? { may_discard: true } : {};
}
