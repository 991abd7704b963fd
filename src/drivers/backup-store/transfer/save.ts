/**
 * Writes a disk, or what has changed on it, as one qcow2 file with its checksum file, and hashes the file on
 * the way.
 */

import type { BlockChecksum } from '../../nbd/block-checksums.ts';
import { type DiskExport, DiskReader } from '../../nbd/disk-reader.ts';
import { isZero } from '../../storage/data-extents.ts';
import type { BackupFormat, Changes, Endpoint, FileSum } from '../types.ts';
import { writeBlocks } from './block-stream.ts';
import { type ChecksumSource, ChecksumWriter, readChecksums, type Written } from './checksum-file.ts';
import { ClusterMap, type ClusterState, cluster_bytes, cluster_states } from './cluster-map.ts';
import { keepDifferences } from './compare.ts';
import { openSink } from './endpoints.ts';
import { createFileHash } from './file-hash.ts';
import { Hasher } from './hasher.ts';
import { forEachBatch, inOrder, type Piece } from './pipelining.ts';
import { layoutOf, metadata } from './qcow2.ts';

export interface SaveJob {
  readonly from: DiskExport;
  readonly size_bytes: number;
  readonly changes: Changes | null;
  /**
   * The sources from which to read the checksum files of the earlier backups, which {@link Changes.checksums}
   * names.
   */
  readonly earlier: readonly ChecksumSource[];
  readonly format: BackupFormat;
  readonly to: Endpoint;
  readonly checksums_to: Endpoint | null;
  /**
   * If this is set, the job's `to` gets only the qcow2 metadata. The data of the clusters before
   * `end_cluster` is sent to this endpoint as single blocks.
   */
  readonly blocks?: { readonly to: Endpoint; readonly end_cluster: number | null };
}

export interface Saved extends FileSum {
  readonly size_bytes: number;
  /** The size of the file after compression and encryption. */
  readonly stored_bytes: number;
  readonly checksums: Written;
}

export type Report = (done_bytes: number, total_bytes: number) => void;

const samples = 64;
const sample_bytes = 4_096;

export async function readMap(
  disk: DiskReader,
  { size_bytes, changes, earlier }: Pick<SaveJob, 'size_bytes' | 'changes' | 'earlier'>,
  report: Report,
): Promise<ClusterMap> {
  const map = new ClusterMap(size_bytes);
  if (changes?.ranges) {
    for (const [offset, length] of changes.ranges) map.mark({ offset, length }, cluster_states.data);
    return map;
  }
  if (changes?.merge) {
    for await (const checksums of newestFirst(earlier))
      for (const { cluster } of checksums) map.set(cluster, cluster_states.data);
    return map;
  }
  for await (const extent of disk.wanted({ offset: 0, length: size_bytes }, () => report(0, 0)))
    map.mark(extent, cluster_states.data);
  return map;
}

/**
 * Estimates from samples whether the disk has enough zero clusters to justify a second pass that finds them.
 * That matters for block devices, which report everything as data.
 */
async function hasManyZeros(disk: DiskReader, map: ClusterMap): Promise<boolean> {
  const step = Math.ceil(map.count(cluster_states.data) / samples);
  const reads: Promise<boolean>[] = [];
  for (let cluster = 0, seen = 0; cluster < map.clusters; cluster++) {
    if (map.get(cluster) !== cluster_states.data || seen++ % step !== 0) continue;
    const bytes = Buffer.allocUnsafe(sample_bytes);
    reads.push(disk.read(bytes, cluster * cluster_bytes).then(() => isZero(bytes)));
  }
  return (await Promise.all(reads)).filter(Boolean).length * 16 > reads.length;
}

function markZeros(disk: DiskReader, map: ClusterMap, state: ClusterState, report: Report): Promise<void> {
  return forEachBatch(map, async (_buffer, pieces) => {
    await Promise.all(pieces.map(({ bytes, offset }) => disk.read(bytes, offset)));
    const releases: Promise<void>[] = [];
    for (const { bytes, offset } of pieces)
      for (let at = 0; at < bytes.length; at += cluster_bytes) {
        if (!isZero(bytes.subarray(at, at + cluster_bytes))) continue;
        map.set((offset + at) / cluster_bytes, state);
        releases.push(disk.release({ offset: offset + at, length: cluster_bytes }));
      }
    await Promise.all(releases);
    report(0, 0);
  });
}

async function* newestFirst(chain: readonly ChecksumSource[]): AsyncGenerator<BlockChecksum[]> {
  if (chain.length === 0) throw new Error('an incremental backup needs a bitmap or checksums');
  for (const source of chain.toReversed()) yield* readChecksums(source);
}

export async function save(job: SaveJob, report: Report): Promise<Saved> {
  const { changes, blocks } = job;
  const disk = await DiskReader.open(job.from, { changes: changes?.bitmap });
  if (disk.size_bytes < job.size_bytes)
    throw new Error(`the disk has ${disk.size_bytes} bytes, but the configuration says ${job.size_bytes}`);
  const map = await readMap(disk, job, report);
  if (changes && !changes.merge && changes.bitmap === undefined && changes.ranges === undefined)
    await keepDifferences(disk, map, newestFirst(job.earlier), () => report(0, 0));
  else if (await hasManyZeros(disk, map))
    await markZeros(disk, map, changes ? cluster_states.zero : cluster_states.absent, report);
  const layout = layoutOf(map);
  const size_bytes = layout.end * cluster_bytes;
  const hasher = new Hasher(size_bytes);
  const hash = createFileHash(job.format, size_bytes, hasher);
  let done_bytes = 0;
  const sink = await openSink(job.to, size_bytes, () => report(done_bytes, size_bytes));
  const block_sink = blocks && (await openSink(blocks.to, size_bytes, () => report(done_bytes, size_bytes)));
  const isWanted = ({ cluster }: BlockChecksum): boolean => cluster < (blocks?.end_cluster ?? map.clusters);
  async function append(bytes: Buffer, sums?: Promise<readonly BlockChecksum[]>): Promise<void> {
    await (block_sink && sums ? writeBlocks(block_sink, bytes, await sums, isWanted) : sink.write(bytes));
    done_bytes += bytes.length;
    report(done_bytes, size_bytes);
  }
  for (const part of metadata(map, layout, changes?.backing ?? null))
    await Promise.all([append(part), hash.update(part)]);
  const [nextHash, nextWrite, nextSums] = [inOrder(), inOrder(), inOrder()];
  const release = ({ bytes, offset }: Piece): Promise<void> => disk.release({ offset, length: bytes.length });
  const checksums = new ChecksumWriter(job.checksums_to, map, () => report(done_bytes, size_bytes));
  await forEachBatch(map, async (buffer, pieces) => {
    const read = Promise.all(pieces.map(({ bytes, offset }) => disk.read(bytes, offset)));
    const released = read.then(() => Promise.all(pieces.map(release)));
    const sums = read.then(() => hasher.checksumsOf(pieces));
    // An update waits only for the start of the one before it, so that no thread runs out of work.
    const hashed = nextHash(async () => undefined, read).then(() => hash.update(buffer, sums));
    const written = nextWrite(() => append(buffer, sums), read);
    const listed = nextSums(async () => checksums.add(await sums), sums);
    await Promise.all([released, hashed, written, listed]);
  });
  disk.close();
  await block_sink?.end();
  const stored_bytes = (await sink.end()) ?? size_bytes;
  return { size_bytes, stored_bytes, ...(await hash.digest()), checksums: await checksums.end() };
}
