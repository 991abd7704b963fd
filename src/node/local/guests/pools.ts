/**
 * Reads the space of storage pools, and monitors this node's LVM volume group. Disk templates that share a
 * pool report the same values, so the driver of any of them is used.
 */

import type { StateView } from '../../../config/api.ts';
import { volumeGroupOf } from '../../../config/cluster/storage-dirs.ts';
import { poolLocation, poolOf, templateOf, templatesWhere } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { VolumeManager } from '../../../drivers/storage/lvm/types.ts';
import type { PoolUsage, StorageDriver } from '../../../drivers/storage/types.ts';
import { because } from '../../../errors/error-info.ts';
import type { DiskSpace, LiveNode } from '../../../ops/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import type { StorageProblem } from './storage-watch.ts';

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
  const [template] = templatesWhere(
    (name) => poolOf(name)?.setting !== undefined && poolLocation(cluster, name) === location,
  );
  return template === undefined ? undefined : storageOf(drivers, template);
}

/** Returns the total and free space of a pool. Both are 0 if the pool is not configured. */
export async function spaceOfPool(deps: PoolDeps, location: string): Promise<PoolSpace> {
  const pools = await driverOfPool(deps, location)?.pools();
  return pools?.find((pool) => pool.location === location) ?? { total_mib: 0, free_mib: 0 };
}

/** Returns the LVM volume manager. It is undefined in simulations. */
export function volumeManagerOf({ drivers }: Pick<PoolDeps, 'drivers'>): VolumeManager | undefined {
  const [template] = templatesWhere((name) => templateOf(name).pool === 'volume-group');
  return drivers.storage.get(template!)?.volume_manager;
}

export interface VolumeGroupWatch {
  /**
   * Returns the last known space of the volume group. The call also starts the next reading in the
   * background, and never waits for LVM.
   */
  space(): LiveNode['volume_group'];
  /** Returns the problems that an administrator must attend to, such as a thin pool that is nearly full. */
  warnings(): readonly StorageProblem[];
}

function diskSpace({ total_mib, free_mib, problem }: PoolSpace): DiskSpace {
  return { total_disk_mib: total_mib, free_disk_mib: free_mib, ...(problem && { disk_problem: problem }) };
}

/** @param onChange Is called when a warning appears or is resolved. */
export function watchVolumeGroup(
  deps: PoolDeps & { readonly env: Pick<Env, 'log'>; readonly node_uuid: string },
  onChange: (text: string) => void,
): VolumeGroupWatch {
  let last: (PoolSpace & { readonly group: string }) | undefined;
  let warnings: readonly string[] = [];
  let reading = false;

  function note(space: PoolSpace): void {
    const now = space.problem === undefined ? (space.warnings ?? []) : [space.problem];
    const fresh = now.filter((text) => !warnings.includes(text));
    for (const text of fresh) {
      deps.env.log('warn', text);
      onChange(text);
    }
    // Do not report a warning as resolved if a new warning replaces it, because the pool may be even fuller
    // now.
    if (fresh.length === 0)
      for (const text of warnings) if (!now.includes(text)) onChange(`resolved: ${text.split(';')[0]}`);
    warnings = now;
  }

  return {
    warnings: () =>
      warnings.map((text) => {
        const percent = last?.fill_percents?.[text];
        return {
          text,
          ...(percent === undefined ? because('other') : because('pool-nearly-full', { percent })),
        };
      }),
    space() {
      const group = volumeGroupOf(deps.state, deps.node_uuid);
      if (group === undefined) {
        warnings = [];
        return undefined;
      }
      if (!reading) {
        reading = true;
        void spaceOfPool(deps, group).then((space) => {
          reading = false;
          last = { ...space, group };
          note(space);
        });
      }
      if (last?.group !== group) return undefined;
      const { spindles, thin_pool, sector_bytes } = last;
      return {
        ...diskSpace(last),
        ...(sector_bytes && { sector_bytes }),
        ...(spindles && { spindles }),
        ...(thin_pool && { thin_pool: diskSpace(thin_pool) }),
      };
    },
  };
}
