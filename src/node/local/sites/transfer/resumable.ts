/**
 * Sends the captured disks of an instance to a paired cluster (site) as separate blocks. That site keeps the
 * blocks between attempts, so that an interrupted transfer can continue (docs/internals/sites.md).
 */

import type {
  BackupStoreDriver,
  BlockConsumer,
  DiskSource,
  Layer,
} from '../../../../drivers/backup-store/types.ts';
import { diskFileName } from '../../backups/manifest.ts';
import type { Destination, SaveDisks } from '../points/save-point.ts';
import { type DiskLink, sendBlocks } from './send-blocks.ts';

/**
 * @param reached For each disk, the qcow2 cluster number up to which earlier attempts have sent blocks. It is
 * empty if there were no earlier attempts.
 */
export function saveAsBlocks(
  driver: BackupStoreDriver,
  to: Destination,
  link: Omit<DiskLink, 'disk' | 'reached'>,
  reached: readonly number[],
): SaveDisks {
  const consumerOf =
    (disk: number): BlockConsumer =>
    (blocks) =>
      sendBlocks({ ...link, disk, reached: reached[disk] ?? 0 }, blocks);
  // Returns the cluster at which to continue a disk, or undefined to start from the beginning. A disk whose
  // changes are found by comparing checksums always starts from the beginning, because its changes are known
  // only after the whole disk has been read.
  const restOf = ({ changes }: DiskSource, disk: number): number | undefined =>
    changes?.checksums === undefined ? reached[disk] : undefined;
  return async (disks) => {
    for (const [at, disk] of disks.entries()) {
      const first = restOf(disk, at);
      if (first !== undefined)
        await driver.sendRest(disk, first, consumerOf(at), to.task(`copying the rest of disk ${at}`));
    }
    const layers: Layer[] = [];
    for (const [at, disk] of disks.entries()) {
      const end_cluster = restOf(disk, at) ?? null;
      const task = to.task(
        end_cluster === null
          ? `copying disk ${at}`
          : `updating the blocks of disk ${at} that were sent earlier`,
      );
      const name = diskFileName(link.transfer.id, at);
      layers.push(await driver.saveBlocks(disk, to, name, { consume: consumerOf(at), end_cluster }, task));
    }
    return layers;
  };
}
