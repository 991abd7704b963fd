/**
 * Makes the storage drivers respect the markers of pools. Without its marker, a pool receives no volume, and
 * no volume counts as missing or as deleted. A volume that exists stays usable, so a lost marker stops no
 * guest.
 */

import { templateOf, templatesWhere } from '../../../config/disk-templates.ts';
import { markerOf, missingMarkerText, needsMarker } from '../../../config/storage/markers.ts';
import { hasPools, type PoolKind, pool_kinds } from '../../../config/storage/pool-kinds.ts';
import { isOnNode, poolOnNode } from '../../../config/storage/pools.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { DriverError } from '../../../drivers/types.ts';
import { because, infoOf, withInfo } from '../../../errors/error-info.ts';
import type { Membership } from './storage-host.ts';

type StorageDrivers = ReadonlyMap<string, StorageDriver>;

/** Templates that share a kind of pool report the same values, so the driver of the first one is used. */
export function driverOfKind(drivers: StorageDrivers, kind: PoolKind): StorageDriver {
  const [template] = templatesWhere((name) => templateOf(name).pool === pool_kinds[kind].serves);
  return drivers.get(template!)!;
}

/**
 * Returns a function that rejects unless the disk's pool is there, or undefined if the pool needs no marker.
 */
type CheckOf = (disk: DiskSpec) => (() => Promise<void>) | undefined;

function guarded(driver: StorageDriver, checkOf: CheckOf): StorageDriver {
  const { generations, fenced } = driver;
  const changing = (disk: DiskSpec, act: () => Promise<void>): Promise<void> =>
    checkOf(disk)?.().then(act) ?? act();

  async function confirmed<T>(
    check: () => Promise<void>,
    look: () => Promise<T>,
    exists: (found: T) => boolean,
  ): Promise<T> {
    const found = await look();
    if (exists(found)) return found;
    await check();
    // The storage may have been mounted between the two calls.
    return await look();
  }
  function looking<T>(disk: DiskSpec, look: () => Promise<T>, exists: (found: T) => boolean): Promise<T> {
    const check = checkOf(disk);
    return check ? confirmed(check, look, exists) : look();
  }
  return {
    ...driver,
    info: (disk) =>
      looking(
        disk,
        () => driver.info(disk),
        ({ exists }) => exists,
      ),
    create: (disk) => changing(disk, () => driver.create(disk)),
    copy: (disk, ...rest) => changing(disk, () => driver.copy(disk, ...rest)),
    remove: (disk) => changing(disk, () => driver.remove(disk)),
    ...(generations && {
      generations: {
        ...generations,
        read: (disk) =>
          looking(
            disk,
            () => generations.read(disk),
            (found) => found !== 'missing',
          ),
      },
    }),
    ...(fenced && { fenced: (fence, use) => fenced(fence, (inner) => use(guarded(inner, checkOf))) }),
  };
}

/** @param membership Returns null while this host is not in a cluster. */
export function guardPools(drivers: StorageDrivers, membership: () => Membership | null): StorageDrivers {
  const checkFor =
    (dev_type: string): CheckOf =>
    (disk) => {
      const { state, node_uuid = '' } = membership() ?? {};
      const pool = state && poolOnNode(state, { ...disk, dev_type }, node_uuid);
      if (!state || !pool || !needsMarker(state, pool, node_uuid)) return undefined;
      return async () => {
        const node = state.get('nodes', node_uuid)?.name ?? node_uuid;
        if (!isOnNode(pool, node_uuid))
          throw new DriverError('invalid', `node ${node} does not have storage pool ${pool.name}`);
        if ((await driverOfKind(drivers, pool.kind).markers!.read(pool.location)).includes(markerOf(pool)))
          return;
        throw withInfo(
          new DriverError('failed', missingMarkerText(pool, node)),
          because('storage-unavailable'),
        );
      };
    };
  return new Map(
    [...drivers].map(([name, driver]) => [name, hasPools(name) ? guarded(driver, checkFor(name)) : driver]),
  );
}

/**
 * Whether this node could open the volume. If not, the volume may still exist on storage that is not mounted.
 */
export function seesVolume(driver: StorageDriver, disk: DiskSpec): Promise<boolean> {
  return driver.info(disk).then(
    ({ exists }) => exists,
    (error: unknown) => {
      if (infoOf(error).reason === 'storage-unavailable') return false;
      throw error;
    },
  );
}
