/**
 * Resumes an interrupted transfer by sending the blocks that earlier attempts did not reach. It reads nothing
 * before those blocks, so that even a short attempt makes progress.
 */

import { type BlockChecksum, zero_sum } from '../../nbd/block-checksums.ts';
import { DiskReader } from '../../nbd/disk-reader.ts';
import { writeBlocks } from './block-stream.ts';
import { cluster_bytes, cluster_states } from './cluster-map.ts';
import { openSink } from './endpoints.ts';
import { Hasher } from './hasher.ts';
import { forEachBatch, inOrder } from './pipelining.ts';
import { type Report, readMap, type SaveJob } from './save.ts';

export interface RestJob extends Pick<SaveJob, 'from' | 'size_bytes' | 'changes' | 'to'> {
  readonly first_cluster: number;
}

/**
 * Zero blocks are skipped, because the receiver reads a missing block as zeros. One in this many is sent
 * anyway, so that the receiver knows how far the attempt has come.
 */
const zeros_per_mark = 1_024;

/**
 * Sends the blocks from `first_cluster` on. If the disk is a point-in-time view of a running guest's disk,
 * the ranges that were read are not released (`DiskReader.release`), because the same blocks are read again
 * for the checksum of the whole file.
 */
export async function sendRest(job: RestJob, report: Report): Promise<null> {
  const disk = await DiskReader.open(job.from, { changes: job.changes?.bitmap });
  const map = await readMap(disk, { ...job, earlier: [] }, report);
  const total_bytes = map.count(cluster_states.data) * cluster_bytes;
  for (let cluster = 0; cluster < Math.min(job.first_cluster, map.clusters); cluster++)
    map.set(cluster, cluster_states.absent);
  let done_bytes = total_bytes - map.count(cluster_states.data) * cluster_bytes;
  let zeros = 0;
  const isWanted = ({ sum }: BlockChecksum): boolean =>
    !sum.equals(zero_sum) || ++zeros % zeros_per_mark === 0;
  const sink = await openSink(job.to, total_bytes, () => report(done_bytes, total_bytes));
  const hasher = new Hasher(total_bytes - done_bytes);
  const next = inOrder();
  await forEachBatch(map, (buffer, pieces) => {
    const reads = pieces.map(({ bytes, offset }) => disk.read(bytes, offset));
    const sums = Promise.all(reads).then(() => hasher.checksumsOf(pieces));
    return next(async () => {
      await writeBlocks(sink, buffer, await sums, isWanted);
      done_bytes += buffer.length;
      report(done_bytes, total_bytes);
    }, sums);
  });
  disk.close();
  await sink.end();
  return null;
}
