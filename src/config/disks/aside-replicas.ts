/**
 * Functions on secondary replicas that are set aside under another name, while their successors are built on
 * the same node (docs/internals/deletion.md, "Setting a replica aside"). They have no side effects.
 */

import type { Disk, Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { currentNodes } from './generations.ts';
import { switchedTo } from './switched.ts';
import type { AsideReplica } from './tables.ts';

type Reader = Pick<TableReader, 'get'>;
type Volume = AsideReplica['volume'];

/** The former replica is `kept`. When it returns, its unfinished successor makes way and is `partial`. */
export const aside_slots = ['kept', 'partial'] as const;

/** Returns a volume beside the replica. A search for the disk's UUID does not find its name. */
export function asideVolume(volume: Volume, slot: (typeof aside_slots)[number]): Volume {
  const uuid = `${slot}-${volume.uuid.replaceAll('-', '')}`;
  const [first, name] = volume.logical_id;
  return { ...volume, uuid, logical_id: [first!, String(name).replace(/[^/]*$/, uuid)] };
}

/** Returns the volumes that the node may have because of this record. */
export const asideVolumes = ({
  dev_type,
  volume,
}: AsideReplica): readonly (Volume & Pick<Disk, 'dev_type'>)[] =>
  aside_slots.map((slot) => ({ ...asideVolume(volume, slot), dev_type }));

/** Whether its node should delete it. */
export function isAsideReleased(state: Reader, { disk, node, status }: AsideReplica): boolean {
  const mirror = state.get('disks', disk)?.mirror;
  if (status === 'released' || mirror === undefined) return true;
  // A replica that is no longer stale may be in use again, and must not be renamed.
  return isChangingPlace(state, disk, node) && mirror.stale?.includes(node) !== true;
}

/** Whether the node has yet to rename its replica of the disk, which is listed as stale meanwhile. */
export function isChangingPlace(state: Reader, disk: string, node: string): boolean {
  const record = state.get('aside_replicas', disk);
  return record?.node === node && (record.status === 'leaving' || record.status === 'returning');
}

/**
 * Returns the replicas that `failover --from-kept-replica` would use, because their successors are
 * incomplete.
 */
export function usableAside(
  state: Reader,
  instance: Pick<Instance, 'disks' | 'owner'>,
): readonly AsideReplica[] {
  const isCurrentOn = (node: string): boolean =>
    instance.disks.every((uuid) => {
      const mirror = state.get('disks', uuid)?.mirror;
      return mirror !== undefined && currentNodes(mirror).includes(node);
    });
  if (switchedTo(state, instance) !== null) return [];
  return instance.disks
    .flatMap((uuid) => state.get('aside_replicas', uuid) ?? [])
    .filter(({ status }) => status !== 'released' && status !== 'returned')
    .filter(({ node }) => node !== instance.owner.node && !isCurrentOn(node));
}
