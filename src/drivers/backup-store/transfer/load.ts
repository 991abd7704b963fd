/**
 * Reads one qcow2 file of a backup chain, checks it, and writes its data to a disk. The file is untrusted, so
 * no file name or offset in it is followed. The backup's manifest says which files form the chain, and gives
 * the size and the checksum that this file must have.
 */

import { createHash } from 'node:crypto';
import { type Extent, NbdConnection, type NbdExport } from '../../nbd/nbd-connection.ts';
import type { Endpoint, Layer } from '../types.ts';
import { ChecksumWriter, type Written } from './checksum-file.ts';
import { type ClusterMap, cluster_bytes, cluster_states } from './cluster-map.ts';
import { openSource } from './endpoints.ts';
import { createFileHash, formatOf, isSameSum } from './file-hash.ts';
import { Hasher } from './hasher.ts';
import { Flusher, forEachBatch, inOrder } from './pipelining.ts';
import { layoutOf, metadata, readClusterMap } from './qcow2.ts';
import type { Report } from './save.ts';
import { zeroData } from './zero-data.ts';

export interface LoadJob {
  readonly from: Endpoint;
  readonly layer: Layer;
  readonly backing: string | null;
  /** The size of the disk that was backed up. */
  readonly size_bytes: number;
  /** The disk to write to, or null to only check the file. */
  readonly to: NbdExport | null;
  /** Everything below this offset for which the file has no data is zeroed. */
  readonly clear_bytes: number;
  /** True for a thin volume. Parts that already read as zeros are then not zeroed again. */
  readonly is_thin?: boolean;
  /** If set, the checksums of the qcow2 file's clusters are computed and written to this file. */
  readonly checksums_to?: Endpoint;
}

const zeroing_bytes = 64 << 20;
const thin_zeroing_bytes = 4 << 20;

export async function readMetadata(
  job: Pick<LoadJob, 'layer' | 'backing' | 'size_bytes'>,
  fill: (into: Buffer) => Promise<void>,
): Promise<ClusterMap> {
  const found = createHash('sha256');
  const cluster = Buffer.allocUnsafe(cluster_bytes);
  const map = await readClusterMap(job.size_bytes, async () => {
    await fill(cluster);
    found.update(cluster);
    return cluster;
  });
  const layout = layoutOf(map);
  const expected = createHash('sha256');
  for (const part of metadata(map, layout, job.backing)) expected.update(part);
  if (!found.digest().equals(expected.digest()) || layout.end * cluster_bytes !== job.layer.size_bytes)
    throw new Error('its qcow2 metadata is damaged or was changed');
  return map;
}

async function writeZeroes(
  disk: NbdConnection,
  map: ClusterMap,
  job: LoadJob,
  alive: () => void,
): Promise<void> {
  const buffer = job.is_thin ? Buffer.alloc(thin_zeroing_bytes) : null;
  const step_bytes = buffer?.length ?? zeroing_bytes;
  const zero = (extent: Extent): Promise<void> =>
    (buffer ? zeroData(disk, extent, buffer) : disk.writeZeroes(extent)).then(alive);
  const states = [cluster_states.zero, ...(job.clear_bytes > 0 ? [cluster_states.absent] : [])];
  for (const state of states) for (const extent of map.extents(state, step_bytes)) await zero(extent);
  for (let offset = job.size_bytes; offset < job.clear_bytes; offset += step_bytes)
    await zero({ offset, length: Math.min(step_bytes, job.clear_bytes - offset) });
}

export async function load(job: LoadJob, report: Report): Promise<Written | null> {
  const { layer } = job;
  const source = await openSource(job.from);
  const hasher = new Hasher(layer.size_bytes);
  const hash = createFileHash(formatOf(layer), layer.size_bytes, hasher);
  let done_bytes = 0;
  async function read(into: Buffer): Promise<void> {
    done_bytes += into.length;
    if (done_bytes > layer.size_bytes || (await source.read(into)) < into.length)
      throw new Error('it is missing or too short');
    report(done_bytes, layer.size_bytes);
  }
  const map = await readMetadata(job, (into) => read(into).then(() => hash.update(into)));
  const disk = job.to && (await NbdConnection.open(job.to));
  if (disk) await writeZeroes(disk, map, job, () => report(done_bytes, layer.size_bytes));
  const flusher = new Flusher(async () => disk?.flush());
  const checksums =
    job.checksums_to && new ChecksumWriter(job.checksums_to, map, () => report(done_bytes, layer.size_bytes));
  const [nextRead, nextSums] = [inOrder(), inOrder()];
  await forEachBatch(map, async (buffer, pieces) => {
    await nextRead(() => read(buffer));
    const sums = checksums && hasher.checksumsOf(pieces);
    await Promise.all([
      hash.update(buffer, sums),
      sums && nextSums(async () => checksums.add(await sums), sums),
      ...pieces.map(({ bytes, offset }) => disk?.write(bytes, offset)),
    ]);
    await flusher.wrote(buffer.length);
  });
  if ((await source.read(Buffer.alloc(1))) > 0) throw new Error('it is longer than the manifest says');
  await source.close();
  if (!isSameSum(await hash.digest(), layer)) throw new Error('its SHA-256 checksum is wrong');
  await flusher.finish();
  disk?.close();
  return checksums ? await checksums.end() : null;
}
