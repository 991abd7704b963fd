/** The rules for where a named pool may be. Only the hosts can see links and mounts, so they check again. */

import type { Cluster } from '../model.ts';
import { checkDirectory, checkVolumeGroupName } from '../validate.ts';
import { pool_kinds } from './pool-kinds.ts';
import { isSamePlace, type Pool, type PoolPlace } from './pools.ts';

export interface UsedPlace extends PoolPlace {
  /** What uses the place, for messages. */
  readonly user: string;
}

export const pathsOverlap = (a: string, b: string): boolean =>
  `${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`);

/** A thin pool has its own space, so it does not overlap its volume group. */
export function placesOverlap(a: PoolPlace, b: PoolPlace): boolean {
  const are_paths = pool_kinds[a.kind].is_directory && pool_kinds[b.kind].is_directory;
  return are_paths ? pathsOverlap(a.location, b.location) : isSamePlace(a, b);
}

export const overlapText = (location: string, used: UsedPlace): string =>
  `${location} overlaps ${used.user} (${used.location}); choose a separate location`;

/** Returns an error message, or null if a pool of this kind can have the location. */
export function checkPoolLocation({ kind, location }: PoolPlace): string | null {
  const { label, is_directory } = pool_kinds[kind];
  if (location === '') return `the ${label} of a storage pool must not be empty`;
  if (is_directory) return checkDirectory(location);
  if (kind === 'vg') return checkVolumeGroupName(location);
  const invalid = `invalid ${label} ${JSON.stringify(location)}: expected`;
  if (kind !== 'thin')
    return /^\w[\w.-]*$/.test(location) ? null : `${invalid} letters, digits, dots, hyphens and underscores`;
  const parts = location.split('/');
  const is_valid = parts.length === 2 && parts.every((part) => part !== '' && !checkVolumeGroupName(part));
  return is_valid ? null : `${invalid} VG/POOL, such as ssd/thin`;
}

export const placeOfPool = ({
  name,
  kind,
  location,
}: Pick<Pool, 'name' | 'kind' | 'location'>): UsedPlace => ({ kind, location, user: `storage pool ${name}` });

/**
 * Returns the places that no named pool may overlap. The cluster's settings count even while no enabled disk
 * template uses them, so that one can be enabled later.
 */
export function reservedPlaces(
  cluster: Cluster,
  targets: Iterable<{ readonly name: string; readonly location: string }>,
): readonly UsedPlace[] {
  const settings: readonly UsedPlace[] = [
    { kind: 'dir', location: cluster.file_storage_dir, user: "the cluster's file storage directory" },
    {
      kind: 'shared-dir',
      location: cluster.shared_file_storage_dir,
      user: "the cluster's shared storage directory",
    },
    { kind: 'vg', location: cluster.volume_group_name ?? '', user: "the cluster's volume group" },
  ];
  const directories = [...targets].filter(({ location }) => location.startsWith('/'));
  return [
    ...settings.filter(({ location }) => location !== ''),
    ...directories.map(
      ({ name, location }): UsedPlace => ({ kind: 'dir', location, user: `backup target ${name}` }),
    ),
  ];
}
