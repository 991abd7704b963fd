import { cluster_key } from '../../../config/keys.ts';
import { mirror_discards_level } from '../../../config/levels.ts';
import { fillHvParams } from '../../../config/params.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { MirroredDisk } from './disks.ts';

/**
 * Returns the part of a guest's mirror settings that allows discards (TRIM). Both hosts must support
 * discards. The cluster's feature level shows that the secondary's host is upgraded, wherever the replica
 * moves later. This host's disk gate, the process that forwards the writes to the secondary, is checked
 * separately, because that process can outlive an upgrade. The disk must already be known to the gate. The
 * gate sends discards as writes of zeros, which every version of the secondary's gate can execute.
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
