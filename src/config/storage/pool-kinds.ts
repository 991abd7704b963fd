/**
 * The kinds of storage pools. A new kind needs a row here and its storage driver. Like the table of disk
 * templates, this file is also loaded by the CLI, placement and the drivers.
 */
import { type PoolName, storage_pools, templateOf } from '../disk-templates.ts';
import type { Params } from '../value-types.ts';

export interface PoolKindTraits {
  /** The disk templates with this `pool` can have their volumes in a pool of this kind. */
  readonly serves: PoolName;
  /** If this is set, a template must also have this disk parameter. */
  readonly needs_param?: string;
  /** Whether all nodes of a pool reach the same storage. Otherwise each node has its own. */
  readonly shared: boolean;
  /** Set if the location is the path of a directory. */
  readonly is_directory?: true;
  /** The name of the kind in messages. */
  readonly label: string;
  /** Returns the disk parameters that make the storage driver use a pool at this location. */
  params(location: string): Params;
}

const rows = {
  dir: { serves: 'file-dir', shared: false, is_directory: true, label: 'directory', params: () => ({}) },
  'shared-dir': {
    serves: 'shared-dir',
    shared: true,
    is_directory: true,
    label: 'shared directory',
    params: () => ({}),
  },
  vg: {
    serves: 'volume-group',
    shared: false,
    label: 'volume group',
    params: (location: string) => ({ vg: location, 'thin-pool': '' }),
  },
  // The location is VG/POOL.
  thin: {
    serves: 'volume-group',
    needs_param: 'thin-pool',
    shared: false,
    label: 'thin pool',
    params: (location: string) => ({ vg: location.split('/')[0]!, 'thin-pool': location.split('/')[1]! }),
  },
  // The released parameter `pool` of `rbd` disks is the name in Ceph, so these disks do not store ours.
  ceph: {
    serves: 'ceph-pool',
    shared: true,
    label: 'Ceph pool',
    params: (location: string) => ({ pool: location }),
  },
} as const satisfies Record<string, PoolKindTraits>;

export type PoolKind = keyof typeof rows;
export const pool_kinds: Readonly<Record<PoolKind, PoolKindTraits>> = rows;
export const pool_kind_names = Object.keys(rows) as readonly PoolKind[];

/** Whether disks of the template can be in a pool of this kind. */
export function kindServes(kind: PoolKind, template: string): boolean {
  const { serves, needs_param } = pool_kinds[kind];
  const { pool, on_lvm, params = {} } = templateOf(template);
  if (needs_param !== undefined && !Object.hasOwn(params, needs_param)) return false;
  return serves === pool || (on_lvm !== undefined && serves === templateOf(on_lvm).pool);
}

export const hasPools = (template: string): boolean =>
  pool_kind_names.some((kind) => kindServes(kind, template));

/** The type of a pool in `storage pools`. */
export const storageTypeOf = (kind: PoolKind): string =>
  kind === 'thin' ? 'lvm-thin' : storage_pools[pool_kinds[kind].serves].storage_type;
