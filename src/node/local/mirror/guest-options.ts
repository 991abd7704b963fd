/** Decides which requests of a guest are sent to the secondary replica, besides its writes. */
import { cluster_key } from '../../../config/keys.ts';
import { mirror_discards_level, mirror_flushes_level } from '../../../config/levels.ts';
import type { Disk, Instance } from '../../../config/model.ts';
import { fillHvParams, paramsOfDisk } from '../../../config/params.ts';
import type { GuestMirror } from '../../../drivers/hypervisor/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/**
 * Returns the part of a guest's mirror settings that concerns flushes and discards (TRIM). The cluster's
 * feature level shows that the secondary's host is upgraded, wherever the replica moves later. This host's
 * disk gate, the process that forwards the writes to the secondary, is checked separately, because that
 * process can outlive an upgrade. The disk must already be known to the gate. The gate sends discards as
 * writes of zeros, which every version of the secondary's gate can execute.
 */
export async function guestOptions(
  { state, drivers, node_uuid }: Pick<ActionWorld, 'state' | 'drivers' | 'node_uuid'>,
  { instance, disk }: { readonly instance: Instance; readonly disk: Pick<Disk, 'dev_type' | 'params'> },
  flush_socket: string | undefined,
): Promise<Pick<GuestMirror, 'flush_socket' | 'has_old_gate' | 'may_discard'>> {
  const cluster = state.get('cluster', cluster_key);
  if (!cluster) return {};
  const flushes =
    flush_socket !== undefined &&
    cluster.feature_level >= mirror_flushes_level &&
    paramsOfDisk(state, disk, node_uuid)['fast-path'] !== false;
  const discards =
    cluster.feature_level >= mirror_discards_level &&
    fillHvParams(cluster, instance)['disk_discard'] === 'unmap';
  if (!flushes && !discards) return {};
  const is_new = (await drivers.mirror.status()).some((one) => one.role === 'primary' && one.traffic);
  return {
    ...(flushes && { flush_socket }),
    ...(flushes && !is_new && { has_old_gate: true }),
    ...(discards && is_new && { may_discard: true }),
  };
}
