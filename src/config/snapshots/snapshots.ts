/**
 * Helpers for instance snapshots: how their volumes are named, which nodes have them, and which changes they
 * prevent. The functions have no side effects.
 */

import {
  detachedTemplate,
  isReplicated,
  isShared,
  templateOf,
  usesDrbd,
  volumeTemplate,
} from '../disk-templates.ts';
import type { Disk, Instance, Snapshot } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import type { Verdict } from '../validate.ts';
import type { CopyStatus, SnapshotVolume } from './snapshot-schemas.ts';

export function checkSnapshotName(text: string): Verdict {
  if (/^[A-Za-z0-9][\w.+-]{0,62}$/.test(text)) return null;
  return `invalid snapshot name ${JSON.stringify(text.slice(0, 200))}: expected at most 63 letters, digits and . _ + -, beginning with a letter or digit`;
}

/** Names the volume for a snapshot of a disk. It is in the same directory, volume group or pool. */
export function planSnapshotVolume(disk: Disk, index: number, uuid: string): SnapshotVolume {
  const [first, path] = disk.logical_id.map(String) as [string, string];
  const is_drbd = usesDrbd(disk.dev_type);
  const dev_type = is_drbd ? detachedTemplate(disk.dev_type) : disk.dev_type;
  const params = is_drbd ? { vg: String(disk.params?.['vg']) } : disk.params;
  const named = {
    uuid,
    index,
    location: first,
    instance_name: '',
    sub_directory: null,
    ...(params && { params }),
  };
  const logical_id = path.startsWith('/')
    ? [first, `${path.slice(0, path.lastIndexOf('/'))}/${uuid}.snap`]
    : templateOf(volumeTemplate(dev_type, disk.logical_id))
        .logicalId(named)
        .map((part, at) => (at === 1 ? `${part}.snap` : part));
  // A DRBD disk's `logical_id` is not stored, because it contains the shared secret and the DRBD driver takes
  // no native snapshots.
  const origin = is_drbd ? [] : disk.logical_id;
  return { uuid, disk: disk.uuid, origin, dev_type, size: disk.size, logical_id, ...(params && { params }) };
}

/**
 * Whether every node can access the snapshot's volumes. Its single entry in `copies` then names the node that
 * would delete them.
 */
export const isOnSharedStorage = ({ volumes }: Pick<Snapshot, 'volumes'>): boolean =>
  isShared(volumes[0]!.dev_type);

/**
 * Whether the snapshots of local disks with this template move along when the instance moves to another node.
 * Those of logical volumes do not.
 */
export const movesSnapshots = (template: string): boolean => templateOf(template).pool === 'file-dir';

export function nodesWith({ copies }: Pick<Snapshot, 'copies'>, status: CopyStatus): readonly string[] {
  return Object.keys(copies)
    .filter((node) => copies[node] === status)
    .sort();
}

/**
 * Sorts snapshots from oldest to newest. Those without `log_index` were taken before the upgrade to feature
 * level 5, so they come first.
 */
export const bySnapshotOrder = (a: Snapshot, b: Snapshot): number =>
  (a.log_index ?? 0) - (b.log_index ?? 0) || a.ctime - b.ctime;

/** The instance's snapshots that are not being removed, oldest first. */
export function snapshotsOf(state: Pick<TableReader, 'find'>, instance: string): readonly Snapshot[] {
  return state
    .find('snapshots', `instance ${instance}`)
    .filter(({ status }) => status !== 'removing')
    .toSorted(bySnapshotOrder);
}

/**
 * Why a change that would separate disks from their snapshots is refused; null if they have none.
 * @param change completes "instance NAME cannot …"
 * @param disks the uuids of the disks that are affected; all of them by default
 */
export function snapshotsForbid(
  state: Pick<TableReader, 'find'>,
  { uuid, name }: Pick<Instance, 'uuid' | 'name'>,
  change: string,
  disks?: readonly string[],
): string | null {
  const names = snapshotsOf(state, uuid)
    .filter(({ volumes }) => disks === undefined || volumes.some(({ disk }) => disks.includes(disk)))
    .map((snapshot) => snapshot.name);
  if (names.length === 0) return null;
  return `instance ${name} cannot ${change}, because it has snapshots; remove them first: skein snapshot remove ${name} ${names.join(' ')}`;
}

/**
 * A snapshot of the instance that the storage may delete together with this disk's volume, as Ceph and LVM
 * do. Snapshots of image files and of replicated disks are always volumes of their own.
 */
export function dependentSnapshot(
  state: Pick<TableReader, 'find'>,
  instance: string,
  { uuid, dev_type, logical_id }: Pick<Disk, 'uuid' | 'dev_type' | 'logical_id'>,
): Snapshot | undefined {
  if (isReplicated(dev_type) || String(logical_id[1]).startsWith('/')) return undefined;
  return snapshotsOf(state, instance).find(
    ({ method, volumes }) => method === 'native' && volumes.some(({ disk }) => disk === uuid),
  );
}

/**
 * Whether the snapshot may be inconsistent. Below feature level 4, a node may have copied a running guest's
 * disks with writes from after the snapshot's instant.
 */
export function mayBeDamaged({ method, consistency, one_instant }: Snapshot): boolean {
  return method === 'copy' && consistency !== undefined && consistency !== 'stopped' && !one_instant;
}

/** The warning for a user who is about to use a snapshot for which {@link mayBeDamaged} is true. */
export const damageWarning = (name: string): string =>
  `snapshot ${name} may be damaged: it was copied from a running guest before feature level 4, and may hold later writes without earlier ones; check the guest's file systems and databases`;
