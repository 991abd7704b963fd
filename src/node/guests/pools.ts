/** Finds the storage driver that reports on a pool. Templates that share a pool report the same. */
import type { StateView } from '../../config/api.ts';
import { isPoolEnabled, poolLocation, poolOf, templatesWhere } from '../../config/disk-templates.ts';
import { cluster_key } from '../../config/keys.ts';
import type { PoolUsage, StorageDriver } from '../../drivers/storage/types.ts';
import type { LiveNode } from '../../ops/types.ts';
import { type Drivers, storageOf } from '../host/drivers.ts';
import type { Env } from '../host/env.ts';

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

/** The returned function gives the last known space of the volume group and starts the next reading. It never waits for LVM. */
export function watchVolumeGroup(
  deps: PoolDeps & { readonly env: Pick<Env, 'log'> },
): () => LiveNode['volume_group'] {
  let last: (PoolSpace & { readonly group: string }) | undefined;
  let reading = false;
  return () => {
    const cluster = deps.state.get('cluster', cluster_key);
    const group = cluster?.volume_group_name;
    if (cluster === undefined || group === undefined || !isPoolEnabled(cluster, 'volume-group'))
      return undefined;
    if (!reading) {
      reading = true;
      void spaceOfPool(deps, group).then((space) => {
        if (space.problem !== undefined && last?.problem === undefined)
          deps.env.log('warn', 'cannot read the free space of the volume group', { error: space.problem });
        last = { ...space, group };
        reading = false;
      });
    }
    return last?.group === group
      ? { total_disk_mib: last.total_mib, free_disk_mib: last.free_mib }
      : undefined;
  };
}
