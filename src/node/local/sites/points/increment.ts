/**
 * Describes a recovery point (a backup that is sent to a paired cluster) as an increment: its own new files,
 * and the file chains of the previous point (the base) that they continue. The receiver joins the two, so the
 * sender never names an older file. This file does no I/O.
 */

import * as z from 'zod';
import * as is from '../../../../config/field-schemas.ts';
import { diskSerial } from '../../../../config/hypervisors/disk-serial.ts';
import { pointId } from '../../../../config/sites/replica.ts';
import type { Layer } from '../../../../drivers/backup-store/types.ts';
import { disksOf, type Manifest } from '../../backups/manifest.ts';

export const lineage = z.object({
  base: z.nullable(pointId),
  /**
   * For each disk, the index of the base point's disk whose chain it continues, or null if it starts a new
   * chain.
   */
  continues: z.array(z.nullable(is.count)).max(64),
});

export interface Increment extends Readonly<z.infer<typeof lineage>> {
  /** A manifest in which each chain has only the new file. */
  readonly manifest: Manifest;
}

interface SizedDisk {
  readonly uuid: string;
  readonly size: number;
}

/**
 * Chooses for each disk the index of the base point's disk whose chain it continues, or null. Even a poor
 * match gives correct data, because a disk is compared with the chain's checksums unless it has a dirty
 * bitmap for that chain.
 */
export function matchBase(base: Manifest | null, disks: readonly SizedDisk[]): (number | null)[] {
  const earlier = base?.instance.disks ?? [];
  return disks.map(({ uuid, size }, position) => {
    const same = earlier.findIndex((disk) => disk.uuid === uuid);
    const similar = earlier.findIndex((disk) => diskSerial(disk.uuid) === diskSerial(uuid));
    const at = [same, similar].find((index) => index >= 0) ?? position;
    return at < earlier.length && earlier[at]!.size <= size ? at : null;
  });
}

/** Returns the files of the base point that a disk of this size builds on. */
export function earlierChain(
  base: Manifest | null,
  index: number | null,
  size_mib: number,
): readonly Layer[] {
  if (index === null) return [];
  const disk = base && disksOf(base)[index];
  if (!disk || disk.size > size_mib)
    throw new Error(`it cannot continue disk ${index} of the previous recovery point`);
  return disk.size === size_mib
    ? disk.chain
    : disk.chain.map((layer) => ({ disk_bytes: disk.size_bytes, ...layer }));
}

export function joinChains(base: Manifest | null, { manifest, continues }: Increment): Manifest {
  const chains = disksOf(manifest).map(({ size, chain }, at) => [
    ...earlierChain(base, continues[at] ?? null, size),
    ...chain,
  ]);
  const is_full = chains.every(({ length }) => length === 1);
  return { ...manifest, chains, full_reason: is_full ? 'there is no recovery point to build on' : null };
}
