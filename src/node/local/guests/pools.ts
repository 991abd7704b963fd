/**
 * Reads the space of storage pools. Disk templates that share a
 * pool report the same values, so the driver of any of them is used.
 */

import type { StateView } from '../../../config/api.ts';
import { poolLocation, poolOf, templateOf, templatesWhere } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { VolumeManager } from '../../../drivers/storage/lvm/types.ts';
import type { PoolUsage, StorageDriver } from '../../../drivers/storage/types.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import { driverOfKind } from '../../base/host/pool-guard.ts';

export interface PoolDeps {
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'storage'>;
}

export type PoolSpace = Omit<PoolUsage, 'pool' | 'location'>;

/**
 * Returns the storage driver for the pool at `location`, or undefined if no disk template has its pool there.
 */
export function driverOfPool({ state, drivers }: PoolDeps, location: string): StorageDriver | undefined {
  const cluster = state.get('cluster', cluster_key);
  if (cluster === undefined) return undefined;
  const named = cluster.storage_pools?.find((pool) => pool.location === location);
  if (named) return driverOfKind(drivers.storage, named.kind);
  const [template] = templatesWhere(
    (name) => poolOf(name)?.setting !== undefined && poolLocation(cluster, name) === location,
  );
  return template === undefined ? undefined : storageOf(drivers, template);
}

/** Returns the total and free space of a pool. Both are 0 if the pool is not configured. */
export async function spaceOfPool(deps: PoolDeps, location: string): Promise<PoolSpace> {
  const pools = await driverOfPool(deps, location)?.pools(location);
  return pools?.find((pool) => pool.location === location) ?? { total_mib: 0, free_mib: 0 };
}

/** Returns the LVM volume manager. It is undefined in simulations. */
export function volumeManagerOf({ drivers }: Pick<PoolDeps, 'drivers'>): VolumeManager | undefined {
  const [template] = templatesWhere((name) => templateOf(name).pool === 'volume-group');
  return drivers.storage.get(template!)?.volume_manager;
}
