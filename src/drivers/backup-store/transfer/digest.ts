/**
 * Computes a digest of a backup chain (a full backup and the incremental ones on top of it) from its checksum
 * files. Comparing two digests shows whether two chains have the same data.
 */

import { createHash } from 'node:crypto';
import { zero_sum } from '../../nbd/block-checksums.ts';
import { type ChecksumSource, readChecksums } from './checksum-file.ts';
import { ClusterMap, cluster_states } from './cluster-map.ts';

export interface DigestJob {
  readonly chain: readonly ChecksumSource[];
  readonly size_bytes: number;
}

/**
 * Computes a digest of a chain's data by adding up a hash for each cluster with data. The result therefore
 * depends neither on the order of the clusters nor on the file that holds each. It detects accidental
 * differences, but not deliberate ones.
 */
export async function digest({ chain, size_bytes }: DigestJob, alive: () => void): Promise<string> {
  const seen = new ClusterMap(size_bytes);
  let total = 0n;
  for (const source of chain.toReversed())
    for await (const checksums of readChecksums(source)) {
      alive();
      for (const { cluster, sum } of checksums) {
        if (seen.get(cluster) !== cluster_states.absent) continue;
        seen.set(cluster, cluster_states.data);
        if (!sum.equals(zero_sum))
          total += createHash('sha256').update(sum).update(String(cluster)).digest().readBigUInt64BE();
      }
    }
  return total.toString(16);
}
