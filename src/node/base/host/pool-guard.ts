/**
 * Makes the storage drivers respect the markers of pools. Without its marker, a pool receives no volume, and
 * no missing volume counts as deleted. A volume that exists stays usable, so a lost marker stops no guest.
 *
 * Generations are not guarded. A replica that is absent must be recorded as missing, or it would stay in
 * sync. That record already allows for a late mount.
 */

import { templateOf, templatesWhere } from '../../../config/disk-templates.ts';
import { markerOf, missingMarkerText, needsMarker } from '../../../config/storage/markers.ts';
import { hasPools, type PoolKind, pool_kinds } from '../../../config/storage/pool-kinds.ts';
import { isOnNode, poolOnNode } from '../../../config/storage/pools.ts';
import type { DiskSpec, StorageDriver, VolumeInfo } from '../../../drivers/storage/types.ts';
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
  const { fenced } = driver;
  const changing = (disk: DiskSpec, act: () => Promise<void>): Promise<void> =>
    checkOf(disk)?.().then(act) ?? act();

  async function confirmed(disk: DiskSpec, check: () => Promise<void>): Promise<VolumeInfo> {
    const found = await driver.info(disk);
    if (found.exists) return found;
    await check();
    // The storage may have been mounted between the two calls.
    return await driver.info(disk);
  }
  return {
    ...driver,
    info(disk) {
      const check = checkOf(disk);
      return check ? confirmed(disk, check) : driver.info(disk);
    },
    create: (disk) => changing(disk, () => driver.create(disk)),
    copy: (disk, ...rest) => changing(disk, () => driver.copy(disk, ...rest)),
    remove(disk) {
      const checked = checkOf(disk)?.().catch(async (error: unknown) => {
        // A volume that is there can be deleted. Only its absence proves nothing without the marker.
        if (!(await driver.info(disk).catch(() => null))?.exists) throw error;
      });
      return checked?.then(() => driver.remove(disk)) ?? driver.remove(disk);
    },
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
        const markers = await driverOfKind(drivers, pool.kind)
          .markers!.read(pool.location)
          .catch((error: Error) => {
            const is_absent = error instanceof DriverError && error.code === 'not-found';
            throw is_absent ? withInfo(error, because('storage-unavailable')) : error;
          });
        if (markers.includes(markerOf(pool))) return;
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
export async function seesVolume(driver: StorageDriver, disk: DiskSpec): Promise<boolean> {
  return (await infoIfMounted(driver, disk))?.exists ?? false;
}

/** Like the driver's `info`, but resolves with null if neither the volume nor its pool is there. */
export function infoIfMounted(driver: StorageDriver, disk: DiskSpec): Promise<VolumeInfo | null> {
  return driver.info(disk).catch((error: unknown) => {
    if (infoOf(error).reason === 'storage-unavailable') return null;
    throw error;
  });
}
