/**
 * The only way to delete a volume on this host (docs/internals/deletion.md). The deletion and the creation of
 * the same volume are serialized, and whether to delete is decided only when the deletion's turn has come. A
 * disk that is needed here again is therefore either not deleted, or is created again after the deletion has
 * finished.
 */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import type { EpochOf } from '../../../drivers/mirror/types.ts';
import type { StorageDriver } from '../../../drivers/storage/types.ts';
import type { PlacedDisk } from '../../../ops/verbs/disk-verbs.ts';
import { createTurns } from '../../../runtime/turns.ts';
import { type Drivers, storageOf } from './drivers.ts';
import type { HeldPermit } from './permits.ts';

export interface VolumeGuard {
  /** The storage drivers that all other code uses. Their `remove` method always rejects. */
  readonly storage: Drivers['storage'];
  /**
   * Deletes the volume of a disk or a snapshot. Resolves to false, without deleting it, if the permit no
   * longer holds. That is checked last, with no await between it and the driver's call.
   * @param remove Replaces the driver's `remove`, for a snapshot that is part of its disk's volume.
   */
  delete(volume: PlacedDisk, permit: HeldPermit, remove?: () => Promise<void>): Promise<boolean>;
  /**
   * Runs `use` while the volume cannot be created, deleted or, if it is mirrored, activated. `use` must not
   * start these operations itself.
   */
  inTurn<T>(uuid: string, use: () => Promise<T>): Promise<T>;
}

/**
 * Runs `remove` once nothing else is changing the volume's device. A driver that has a queue of its own waits
 * here, so that the permit is checked after that wait.
 */
export type RemovalTurn = (volume: PlacedDisk, remove: () => Promise<boolean>) => Promise<boolean>;

export function guardVolumes(
  drivers: Pick<Drivers, 'storage' | 'mirror'>,
  epochOf?: EpochOf,
  removalTurn: RemovalTurn = (_volume, remove) => remove(),
): VolumeGuard {
  const turns = createTurns();

  function guarded(template: string, driver: StorageDriver): StorageDriver {
    const { fenced, snapshots } = driver;
    return {
      ...driver,
      create: (disk) => turns.take(disk.uuid, () => driver.create(disk)),
      copy: (disk, source, options) => turns.take(disk.uuid, () => driver.copy(disk, source, options)),
      remove: (disk) => Promise.reject(new Error(`volume ${disk.uuid} must be deleted by the volume guard`)),
      // The agent itself writes to the replicas of stopped instances. Such a write must finish before the
      // volume is activated for another use.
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
    delete: ({ template, spec }, permit, remove = () => storageOf(drivers, template).remove(spec)) =>
      turns.take(spec.uuid, async () => {
        if (usesDiskGate(template) && permit.holds()) await drivers.mirror.forget(spec.uuid, epochOf);
        return removalTurn({ template, spec }, async () => {
          if (!permit.holds()) return false;
          await remove();
          return true;
        });
      }),
    inTurn: turns.take,
  };
}
