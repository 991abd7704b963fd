/** Attaches the data and metadata volumes of a replica to its DRBD device (its minor). */

import { filesFor } from '../storage-files.ts';
import { drbdmeta, drbdsetup } from './drbd-command.ts';
import { diskOptions } from './options.ts';
import type { Replica } from './replica.ts';

interface Metadata {
  /** The size that the device last had; 0 if it is new. */
  readonly sectors: number;
  /**
   * True if the replica was written while its peer was disconnected, within the last 256 KiB of the device.
   */
  readonly end_changed: boolean;
}

/** The offsets are those of the metadata format v08, which is big-endian. */
function readMetadata(path: string): Promise<Metadata> {
  return filesFor(path).withFile(path, 'r', async (file) => {
    const header = await file.read(512, 0);
    const sectors = Number(header.readBigUInt64BE(0));
    const written_alone = header.readBigUInt64BE(16) > 1n;
    if (sectors === 0 || !written_alone) return { sectors, end_changed: false };
    // Each bit of the bitmap covers 8 sectors, so each 8-byte word covers 512 sectors.
    const last_word = await file.read(8, header.readInt32BE(76) * 512 + (Math.ceil(sectors / 512) - 1) * 8);
    return { sectors, end_changed: last_word.some((byte) => byte !== 0) };
  });
}

export async function attach({ minor, size, params }: Replica, data: string, meta: string): Promise<void> {
  await drbdmeta(minor, meta, 'apply-al');
  const { sectors, end_changed } = await readMetadata(meta);
  // DRBD 8.4.11 clears the last word of the bitmap when it reads it (bm_count_bits), so the peer would never
  // get those writes. The ninth field is the flag for a full resync, the only way to mark them again.
  if (end_changed) await drbdmeta(minor, meta, 'set-gi', '::::::::1');
  // Attach with a fixed size, so that DRBD does not grow by itself into a part of the volume that has not
  // been zeroed yet. The device's last size is used if it is larger than the disk, as after an interrupted
  // grow.
  const fixed_size = `--size=${Math.max(size * 2048, sectors)}s`;
  await drbdsetup('attach', minor, data, meta, 'flexible', fixed_size, ...diskOptions(params));
}
