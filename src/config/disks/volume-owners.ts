/** Finds the disk or snapshot that a logical volume belongs to. The functions have no side effects. */

import { templateOf } from '../disk-templates.ts';
import type { Disk } from '../model.ts';

const leading_uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/;

/** Whether a volume is named as Ganeti and Skein name the volumes of disks. */
export const isDiskVolumeName = (name: string): boolean => leading_uuid.test(name) && name.includes('.disk');

/**
 * A disk with one volume names it in its `logical_id`. The volumes of a replicated disk share a name that
 * begins with a UUID, which is the disk's own unless Ganeti created them.
 */
export function volumeOwners(
  disks: readonly Disk[],
  snapshots: readonly {
    readonly instance: string;
    readonly volumes: readonly Pick<Disk, 'logical_id'>[];
  }[] = [],
): (group: string, name: string) => Pick<Disk, 'instance'> | undefined {
  const by_id = new Map<string, Pick<Disk, 'instance'>>();
  const by_uuid = new Map<string, Disk>();
  for (const disk of disks) {
    const { pool, locality } = templateOf(disk.dev_type);
    if (locality !== 'replicated' && pool !== 'volume-group') continue;
    by_id.set(disk.logical_id.join('/'), disk);
    if (locality !== 'replicated') continue;
    for (const part of [disk.uuid, ...disk.logical_id, ...Object.values(disk.params ?? {})]) {
      const [uuid] = leading_uuid.exec(String(part)) ?? [];
      if (uuid !== undefined) by_uuid.set(uuid, disk);
    }
  }
  for (const snapshot of snapshots)
    for (const { logical_id } of snapshot.volumes) by_id.set(logical_id.join('/'), snapshot);
  return (group, name) => by_id.get(`${group}/${name}`) ?? by_uuid.get(name.slice(0, 36));
}
