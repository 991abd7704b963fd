/** Finds the storage driver that reports on a pool. Templates that share a pool report the same. */
import type { StateView } from '../../config/api.ts';
import { poolLocation, poolOf, templatesWhere } from '../../config/disk-templates.ts';
import { cluster_key } from '../../config/keys.ts';
import type { PoolUsage, StorageDriver } from '../../drivers/storage/types.ts';
import { type Drivers, storageOf } from '../host/drivers.ts';

export interface PoolDeps {
  readonly state: Pick<StateView, 'get'>;
  readonly drivers: Pick<Drivers, 'storage'>;
}

export type PoolSpace = Omit<PoolUsage, 'pool' | 'location'>;

/** undefined if no template has its pool at `location`. */
export function driverOfPool({ state, drivers }: PoolDeps, location: string): StorageDriver | undefined {
  const cluster = state.get('cluster', cluster_key);
  if (cluster === undefined) return undefined;
  const [template] = templatesWhere(
    (name) => poolOf(name) !== null && poolLocation(cluster, name) === location,
  );
  return template === undefined ? undefined : storageOf(drivers, template);
}

/** A pool that is not configured has no space. */
export async function spaceOfPool(deps: PoolDeps, location: string): Promise<PoolSpace> {
  const pools = await driverOfPool(deps, location)?.pools();
  return pools?.find((pool) => pool.location === location) ?? { total_mib: 0, free_mib: 0 };
}
