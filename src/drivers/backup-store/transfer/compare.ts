/** Finds the clusters in which a disk differs from an earlier copy, of which only the checksums are known. */

import { because, withInfo } from '../../../errors/error-info.ts';
import { type BlockChecksum, sumOf, zero_sum } from '../../nbd/block-checksums.ts';
import type { DiskReader } from '../../nbd/disk-reader.ts';
import { type ClusterMap, cluster_bytes, cluster_states } from './cluster-map.ts';
import { forLater } from './pipelining.ts';

const clusters_in_flight = 128;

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
  const running: Promise<Buffer>[] = [];
  const isSeen = (cluster: number): boolean => (seen[cluster >>> 3]! & (1 << (cluster & 7))) !== 0;

  async function compare({ cluster, sum }: BlockChecksum, bytes: Buffer): Promise<Buffer> {
    const offset = cluster * cluster_bytes;
    await disk.read(bytes, offset);
    const now = await sumOf(bytes);
    alive();
    if (now.equals(sum)) map.set(cluster, cluster_states.absent);
    else if (now.equals(zero_sum)) map.set(cluster, cluster_states.zero);
    else return bytes;
    await disk.release({ offset, length: cluster_bytes });
    return bytes;
  }

  async function begin(checksum: BlockChecksum): Promise<void> {
    const bytes =
      running.length < clusters_in_flight ? Buffer.allocUnsafeSlow(cluster_bytes) : await running.shift()!;
    running.push(forLater(compare(checksum, bytes)));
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
  await Promise.all(running);
}
