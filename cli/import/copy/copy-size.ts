/** Predicts the space that the copies of disks take, without copying them. */

import { bytes_per_mib } from '../../../src/text/quantities.ts';
import type { DiskContent, SourceHost } from '../types.ts';
import { layersOf } from './copy-guest.ts';
import { dataRanges } from './fetch-file.ts';
import { filesOf } from './flatten.ts';
import { qcow2Use } from './qcow2-tables.ts';

/** All sizes are in bytes. */
export interface CopySize {
  /** The least and the most space that the copy and the merging can take. */
  readonly least: number;
  readonly most: number;
  /** The most that the finished images take. */
  readonly kept: number;
  /** The most that their files measure, including holes. */
  readonly images: number;
}

/** Returns more than the tables of a qcow2 image of this size take. */
const tableBytes = (size_bytes: number): number => bytes_per_mib / 2 + size_bytes / 4_096;

async function sizeOfDisk(host: SourceHost, disk: DiskContent) {
  const layers = layersOf({ title: '', disk });
  let [least, fetched, unpacked] = [0, 0, 0];
  for (const layer of layers)
    for (const file of filesOf(layer)) {
      const ranges = await dataRanges(host, file);
      const bytes = ranges?.reduce((sum, [from, to]) => sum + (to - from) * bytes_per_mib, 0);
      // A file without holes may be full of zeros, or on a mount that does not report its holes.
      if (bytes !== undefined && bytes < file.size_bytes) least += bytes;
      const stored = bytes ?? file.size_bytes;
      fetched += stored;
      // Merging uncompresses a layer, and cloud images are compressed.
      if (layer.format !== 'qcow2' || layers.length === 1) unpacked += stored;
      else unpacked += file.stamp === null ? disk.size_bytes : (await qcow2Use(host, file)).data_bytes;
    }
  const only = layers.length === 1 ? layers[0] : undefined;
  if (only?.format === 'qcow2')
    return { least, fetched, merged: 0, kept: fetched, image: only.file.size_bytes };
  const merged = Math.min(disk.size_bytes, unpacked);
  const kept = merged + tableBytes(disk.size_bytes);
  // A raw disk that is at least half full is handed on as it is.
  const stays_raw = only?.format === 'raw' && 2 * merged >= disk.size_bytes;
  return { least, fetched, merged, kept, image: stays_raw ? Math.max(kept, disk.size_bytes) : kept };
}

export async function spaceFor(host: SourceHost, disks: readonly DiskContent[]): Promise<CopySize> {
  let [least, most, kept, images, merging] = [0, 0, 0, 0, 0];
  for (const disk of disks) {
    const size = await sizeOfDisk(host, disk);
    least += size.least;
    // The layers of a disk and their result exist together for one disk at a time.
    most += Math.max(size.fetched, size.merged);
    merging = Math.max(merging, Math.min(size.fetched, size.merged));
    kept += size.kept;
    // A quota counts whole MiB for each image.
    images += Math.ceil(size.image / bytes_per_mib) * bytes_per_mib;
  }
  return { least, most: most + merging, kept, images };
}
