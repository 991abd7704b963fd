/**
 * Decides how an incremental backup finds the changes of each disk: from tracked changes such as a dirty
 * bitmap, or else by comparing checksums. A disk's chain is the list of its files (layers), from the last
 * full backup to the latest incremental one.
 */

import type { Changes, Layer } from '../../../drivers/backup-store/types.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import type { Capture, CapturedDisk } from '../disks/capture.ts';
import { diskFileName, disksOf, type Manifest } from './manifest.ts';
import type { OpenSeries } from './series.ts';
import { storeDriver } from './stores.ts';

export type Chains = readonly (readonly Layer[])[];

/**
 * Returns the disk chains of `base`, with valid checksums for each disk whose changes are not tracked. If
 * that is not possible, returns the reason why the backup `id` must be a full backup.
 */
export async function usableChains(
  world: ActionWorld,
  series: OpenSeries,
  id: string,
  { disks }: Capture,
  base: Manifest,
): Promise<Chains | string> {
  const driver = storeDriver(world.drivers);
  const chains: (readonly Layer[])[] = [];
  for (const [at, { chain, size_bytes }] of disksOf(base).entries()) {
    if (disks[at]!.nbd?.bitmap !== undefined || disks[at]!.changed !== undefined) {
      chains.push(chain);
      continue;
    }
    const task = series.task(`reading the checksums of disk ${at}`);
    const complete = await driver.completeChecksums(series, chain, size_bytes, diskFileName(id, at), task);
    if (typeof complete === 'string') return complete;
    chains.push(complete);
  }
  return chains;
}

/**
 * Returns how the changes of a disk since the previous backup are found.
 * @param chain The disk's chain, as returned by {@link usableChains}.
 */
export function changesOf({ nbd, changed }: CapturedDisk, chain: readonly Layer[]): Changes {
  const backing = chain.at(-1)!.name;
  if (nbd?.bitmap !== undefined) return { backing, bitmap: nbd.bitmap };
  if (changed !== undefined) return { backing, ranges: changed };
  return { backing, checksums: chain.map(({ checksums }) => checksums!) };
}
