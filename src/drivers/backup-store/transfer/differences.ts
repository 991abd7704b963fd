/**
 * Counts the bytes in which a part of a disk differs from a backup. It uses only the checksum files of the
 * backup's chain (the full backup and the incremental ones on top of it).
 */

import { hasReason } from '../../../errors/error-info.ts';
import type { BlockChecksum } from '../../nbd/block-checksums.ts';
import { type DiskExport, DiskReader } from '../../nbd/disk-reader.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';
import { type ChecksumSource, readChecksums } from './checksum-file.ts';
import { ClusterMap, cluster_bytes, cluster_states } from './cluster-map.ts';
import { keepDifferences } from './compare.ts';

export interface DifferencesJob {
  readonly from: DiskExport;
  readonly chain: readonly ChecksumSource[];
  readonly part: Extent;
}

async function* checksumsIn({ chain, part }: DifferencesJob): AsyncGenerator<BlockChecksum[]> {
  const [first, end] = [part.offset / cluster_bytes, (part.offset + part.length) / cluster_bytes];
  for (const source of chain.toReversed())
    for await (const checksums of readChecksums(source))
      yield checksums.filter(({ cluster }) => cluster >= first && cluster < end);
}

export async function differences(job: DifferencesJob, alive: () => void): Promise<number> {
  const end = job.part.offset + job.part.length;
  const disk = await DiskReader.open(job.from);
  try {
    if (disk.size_bytes < end) return end - disk.size_bytes;
    const map = new ClusterMap(end);
    for await (const extent of disk.wanted(job.part, alive)) map.mark(extent, cluster_states.data);
    await keepDifferences(disk, map, checksumsIn(job), alive);
    return (map.clusters - map.count(cluster_states.absent)) * cluster_bytes;
  } catch (error) {
    // Report a read error as a difference. A bad sector is damage too, and writing it again usually repairs
    // it.
    if (hasReason(error, 'read-error')) return cluster_bytes;
    throw error;
  } finally {
    disk.close();
  }
}
