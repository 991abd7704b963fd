/**
 * The only way to delete a volume on this host (docs/internals/deletion.md). A deletion takes turns with the
 * creation of the same volume, and is decided when its turn has come. A disk that returns is therefore either
 * not deleted, or is created again after the deletion has ended.
 */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { createTurns } from '../../../runtime/turns.ts';
import { type Drivers, storageOf } from './drivers.ts';

export interface VolumeGuard {
  /** The storage drivers for all other code. Their `remove` rejects. */
  readonly storage: Drivers['storage'];
  /**
   * Deletes the volume of a disk or a snapshot, and resolves to false if it has decided not to.
   * @param isUnwanted must read the present state. It is called last, with no await between it and the
   * driver's call.
   * @param remove replaces the driver's `remove`, for a snapshot that is part of its disk's volume
   */
  delete(volume: PlacedDisk, isUnwanted: () => boolean, remove?: () => Promise<void>): Promise<boolean>;
  /**
   * Runs `use` while the volume is neither created nor deleted, nor activated if it is mirrored. `use` must
   * not do these itself.
   */
  inTurn<T>(uuid: string, use: () => Promise<T>): Promise<T>;
}

export function guardVolumes(drivers: Pick<Drivers, 'storage' | 'mirror'>): VolumeGuard {
  const turns = createTurns();

  function guarded(template: string, driver: StorageDriver): StorageDriver {
    const { fenced, snapshots } = driver;
    return {
      ...driver,
      create: (disk) => turns.take(disk.uuid, () => driver.create(disk)),
      copy: (disk, source, options) => turns.take(disk.uuid, () => driver.copy(disk, source, options)),
      remove: (disk) => Promise.reject(new Error(`volume ${disk.uuid} must be deleted by the volume guard`)),
      // The agent writes the replicas of stopped instances itself, and such a write must end before the next
      // user begins.
      ...(usesDiskGate(template) && {
        activate: (disk, use) => turns.take(disk.uuid, () => driver.activate(disk, use)),
      }),
      ...(snapshots && {
        snapshots: {
          ...snapshots,
          create: (pair) => turns.take(pair.snapshot.uuid, () => snapshots.create(pair)),
        },
      }),
      ...(fenced && {
        fenced: (fence, use) => driver.fenced!(fence, (inner) => use(guarded(template, inner))),
      }),
    };
  }

  return {
    storage: new Map([...drivers.storage].map(([template, driver]) => [template, guarded(template, driver)])),
    delete: ({ template, spec }, isUnwanted, remove = () => storageOf(drivers, template).remove(spec)) =>
      turns.take(spec.uuid, async () => {
        if (usesDiskGate(template) && isUnwanted()) await drivers.mirror.forget(spec.uuid);
        if (!isUnwanted()) return false;
        await remove();
        return true;
      }),
    inTurn: turns.take,
  };
}
