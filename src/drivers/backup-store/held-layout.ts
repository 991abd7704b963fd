/**
 * The layout of the "held" blocks, which are the disk blocks that an unfinished transfer from another cluster
 * has delivered so far. They are stored in sparse files, each at its offset on the disk. A block is one qcow2
 * cluster. This module does no I/O.
 */

import { cluster_bytes } from './transfer/cluster-map.ts';

/** One file serves 1 TiB of a disk, because ext4 has no files as large as the largest disks. */
export const clusters_per_file = 2 ** 24;

/** Blocks that follow each other in one file. */
export interface HeldRun {
  /** The number of the file. It is appended to the file's name, after a dot. */
  readonly file: number;
  readonly offset: number;
  readonly length: number;
  /** The run's offset in a buffer that holds all the given clusters one after the other. */
  readonly at: number;
}

export function heldRuns(clusters: readonly number[]): readonly HeldRun[] {
  const runs: HeldRun[] = [];
  for (const [index, cluster] of clusters.entries()) {
    const file = Math.floor(cluster / clusters_per_file);
    const offset = (cluster % clusters_per_file) * cluster_bytes;
    const last = runs.at(-1);
    if (last?.file === file && last.offset + last.length === offset)
      runs[runs.length - 1] = { ...last, length: last.length + cluster_bytes };
    else runs.push({ file, offset, length: cluster_bytes, at: index * cluster_bytes });
  }
  return runs;
}

/**
 * Returns the number of bytes that a transfer must leave free in a file system of this size. The backup
 * directory may share its file system with a node's state and with guests' disks.
 */
export const reserveOf = (total_bytes: number): number => Math.min(2 * 2 ** 30, total_bytes / 10);
