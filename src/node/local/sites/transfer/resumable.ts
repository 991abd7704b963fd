/**
 * Saves the disks of a capture as blocks, which the other site holds from one attempt to the next
 * (docs/internals/sites.md).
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

/** @param reached for each disk, how far the earlier attempts have come; empty if there were none */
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
  // Changes that are found by comparing checksums are known only after the whole disk has been read.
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
