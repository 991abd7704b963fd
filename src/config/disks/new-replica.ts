/**
 * Says whether a running instance can get a replica on a third node while its secondary replica stays in sync
 * (docs/internals/live-conversion.md).
 */
import { disksOf } from '../copies/survivors.ts';
import { usesDiskGate } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import { levelHas } from '../levels.ts';
import type { Instance } from '../model.ts';
import { snapshotsForbid } from '../snapshots/snapshots.ts';
import type { TableReader } from '../store/table-reader.ts';

type Reader = Pick<TableReader, 'get' | 'find' | 'list'>;

/** Whether the instance's disks are replicated, and the node is neither its primary nor its secondary. */
export const lacksReplicaOn = (state: Reader, instance: Instance, node: string): boolean =>
  disksOf(state, instance).some(({ mirror }) => mirror !== undefined && !mirror.nodes.includes(node));

/** Returns what the state has against a new replica beside the old ones, or null if it has nothing. */
export function newReplicaObstacle(state: Reader, instance: Instance): string | null {
  const level = state.get('cluster', cluster_key)?.feature_level ?? 1;
  if (!usesDiskGate(instance.disk_template)) return 'DRBD devices cannot be replaced under a guest';
  if (!levelHas(level, 'a migration to a node without a replica'))
    return `that needs feature level 7, but the cluster is at level ${level}`;
  if (disksOf(state, instance).some(({ role }) => role))
    return 'its UEFI variables or TPM state cannot be copied that way';
  if (snapshotsForbid(state, instance, 'copy its disks', instance.disks) !== null)
    return 'its snapshots cannot be copied that way';
  return null;
}
