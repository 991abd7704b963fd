/** Finds the clusters in which a disk differs from an earlier copy, of which only the checksums are known. */

import { because, withInfo } from '../../../errors/error-info.ts';
import { type BlockChecksum, zero_sum } from '../../nbd/block-checksums.ts';
import type { DiskReader } from '../../nbd/disk-reader.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';
import { type ClusterMap, cluster_bytes, cluster_states } from './cluster-map.ts';
import { Hasher } from './hasher.ts';
import { batch_bytes, batches_in_flight, forLater, piecesOf } from './pipelining.ts';

/** Joins neighboring clusters, because a request for each one would cost more than hashing it. */
function extentsOf(clusters: readonly BlockChecksum[]): readonly Extent[] {
  const extents: { offset: number; length: number }[] = [];
  for (const { cluster } of clusters) {
    const [last, offset] = [extents.at(-1), cluster * cluster_bytes];
    if (last && last.offset + last.length === offset) last.length += cluster_bytes;
    else extents.push({ offset, length: cluster_bytes });
  }
  return extents;
}

/**
 * Reduces `map` to the clusters that differ from the earlier copy. It reads each cluster at most once, and
 * keeps no checksums in memory.
 * @param map On entry it marks the clusters that hold data. Afterwards it marks only the differences.
 * @param earlier The checksums of the earlier copy. Only the first checksum of each cluster is used. A
 * cluster without a checksum held zeros.
 */
export async function keepDifferences(
  disk: DiskReader,
  map: ClusterMap,
  earlier: AsyncIterable<readonly BlockChecksum[]>,
  alive: () => void,
): Promise<void> {
  const seen = new Uint8Array(Math.ceil(map.clusters / 8));
  const hasher = new Hasher(map.count(cluster_states.data) * cluster_bytes);
  const batch: BlockChecksum[] = [];
  const running: Promise<Buffer>[] = [];
  const isSeen = (cluster: number): boolean => (seen[cluster >>> 3]! & (1 << (cluster & 7))) !== 0;

  async function compare(expected: readonly BlockChecksum[], buffer: Buffer): Promise<Buffer> {
    const pieces = piecesOf(buffer, extentsOf(expected));
    await Promise.all(pieces.map(({ bytes, offset }) => disk.read(bytes, offset)));
    const found = await hasher.checksumsOf(pieces);
    alive();
    for (const [at, { cluster, sum }] of expected.entries()) {
      if (found[at]!.sum.equals(sum)) map.set(cluster, cluster_states.absent);
      else if (found[at]!.sum.equals(zero_sum)) map.set(cluster, cluster_states.zero);
    }
    const unneeded = expected.filter(({ cluster }) => map.get(cluster) !== cluster_states.data);
    await Promise.all(extentsOf(unneeded).map((extent) => disk.release(extent)));
    return buffer;
  }

  async function beginBatch(): Promise<void> {
    const buffer =
      running.length < batches_in_flight
        ? Buffer.from(new SharedArrayBuffer(batch_bytes))
        : await running.shift()!;
    running.push(forLater(compare(batch.splice(0), buffer)));
  }

  async function begin(checksum: BlockChecksum): Promise<void> {
    if (batch.push(checksum) === batch_bytes / cluster_bytes) await beginBatch();
  }

  for await (const checksums of earlier) {
    alive();
    for (const { cluster, sum } of checksums) {
      if (cluster >= map.clusters)
        throw withInfo(
          new Error('the checksums are of a larger disk; make a full backup'),
          because('bad-checksums'),
        );
      if (isSeen(cluster)) continue;
      seen[cluster >>> 3]! |= 1 << (cluster & 7);
      if (map.get(cluster) === cluster_states.data) await begin({ cluster, sum });
      else if (!sum.equals(zero_sum)) map.set(cluster, cluster_states.zero);
    }
  }
  for (let cluster = 0; cluster < map.clusters; cluster++)
    if (!isSeen(cluster) && map.get(cluster) === cluster_states.data) await begin({ cluster, sum: zero_sum });
  if (batch.length > 0) await beginBatch();
  await Promise.all(running);
}
