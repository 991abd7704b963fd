/**
 * Reads and writes the data blocks that have been received so far ("held") in an unfinished transfer of an
 * instance's disks from a paired cluster, so that an interrupted transfer can continue. There is no index of
 * the blocks, so a crash cannot leave an index that disagrees with the data.
 */

import { heldRuns } from '../../../../drivers/backup-store/held-layout.ts';
import { cluster_bytes } from '../../../../drivers/backup-store/transfer/cluster-map.ts';
import type { RemoteDirectory } from '../../../../drivers/backup-store/types.ts';
import { type BlockChecksum, sumOf } from '../../../../drivers/nbd/block-checksums.ts';
import { attemptName, held_folder, heldName, keyOfFile, reachedClusters } from './held-files.ts';

export interface Held {
  readonly directory: RemoteDirectory;
  readonly key: string;
}

/** Records the time of a new attempt, and resolves to how far the earlier attempts have got on each disk. */
export async function beginAttempt({ directory, key }: Held, time: number): Promise<number[]> {
  const reached = reachedClusters(key, await directory.files(held_folder));
  await directory.writePiece(held_folder, attemptName(key), 0, Buffer.from(time.toFixed(0).padEnd(20)));
  return reached;
}

/** The blocks are durable when this resolves, so an attempt can outlast a power loss of the receiver. */
export async function holdBlocks(
  { directory, key }: Held,
  disk: number,
  clusters: readonly number[],
  bytes: Uint8Array,
): Promise<void> {
  for (const [file, runs] of Map.groupBy(heldRuns(clusters), (run) => run.file)) {
    const name = `${heldName(key, disk)}.${file}`;
    // Write an empty piece at offset 0 first, because only such a write creates the file.
    await directory.writePiece(held_folder, name, 0, new Uint8Array());
    await Promise.all(
      runs.map(({ offset, length, at }) =>
        directory.writePiece(held_folder, name, offset, bytes.subarray(at, at + length)),
      ),
    );
    await directory.sync(held_folder, name);
  }
}

/**
 * Returns the numbers of the qcow2 clusters (blocks) that are not held with the wanted checksums. A cluster
 * that cannot be read is included, so that it is sent again.
 */
export async function lackingBlocks(
  { directory, key }: Held,
  disk: number,
  wanted: readonly BlockChecksum[],
): Promise<number[]> {
  const lacking: number[] = [];
  for (const { file, offset, length, at } of heldRuns(wanted.map(({ cluster }) => cluster))) {
    const piece = await directory
      .readPiece(held_folder, `${heldName(key, disk)}.${file}`, offset, length)
      .catch(() => new Uint8Array());
    const bytes = Buffer.from(piece.buffer, piece.byteOffset, piece.length);
    // Hash one block at a time. Hashing shares a thread pool with the writes of the Raft log, which must not
    // be delayed.
    for (let done = 0; done < length; done += cluster_bytes) {
      const { cluster, sum } = wanted[(at + done) / cluster_bytes]!;
      const block = bytes.subarray(done, done + cluster_bytes);
      if (block.length < cluster_bytes || !sum.equals(await sumOf(block))) lacking.push(cluster);
    }
  }
  return lacking;
}

export async function dropHeld({ directory, key }: Held): Promise<void> {
  const names = (await directory.files(held_folder)).map(({ name }) => name);
  await directory.remove(
    held_folder,
    names.filter((name) => keyOfFile(name) === key),
  );
}
