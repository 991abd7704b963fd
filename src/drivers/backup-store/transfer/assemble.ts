/**
 * Builds a backup's qcow2 file and its checksum file from the qcow2 metadata and the disk blocks that were
 * received from another cluster (the "held" blocks). Both inputs are untrusted.
 */

import { constants } from 'node:fs';
import { open, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { heldRuns, reserveOf } from '../held-layout.ts';
import type { Assembly } from '../types.ts';
import { ChecksumWriter } from './checksum-file.ts';
import { cluster_bytes } from './cluster-map.ts';
import { openSink, openSource } from './endpoints.ts';
import { createFileHash, formatOf, isSameSum } from './file-hash.ts';
import { Hasher } from './hasher.ts';
import { readMetadata } from './load.ts';
import { forEachBatch, inOrder, type Piece } from './pipelining.ts';
import type { Report } from './save.ts';

/** Other files may grow meanwhile, so the free space is checked this often. */
const space_check_bytes = 64 << 20;

async function needSpace(path: string, bytes: number): Promise<void> {
  const { bavail, blocks, bsize } = await statfs(dirname(path));
  const missing_mib = Math.ceil((bytes + reserveOf(blocks * bsize) - bavail * bsize) / 2 ** 20);
  if (missing_mib > 0) throw new Error(`the backup target needs ${missing_mib} MiB more free space`);
}

/** Reads a piece from the files of held blocks. A block that was never written reads as zeros. */
async function readHeld(held: string, { bytes, offset: start }: Piece): Promise<void> {
  const clusters = Array.from(
    { length: bytes.length / cluster_bytes },
    (_none, at) => start / cluster_bytes + at,
  );
  bytes.fill(0);
  for (const { file, offset, length, at } of heldRuns(clusters)) {
    const handle = await open(`${held}.${file}`, constants.O_RDONLY | constants.O_NOFOLLOW).catch(
      (error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? null : Promise.reject(error)),
    );
    if (handle === null) continue;
    for (let done = 0, count = -1; count !== 0 && done < length; done += count)
      count = (await handle.read(bytes, at + done, length - done, offset + done)).bytesRead;
    await handle.close();
  }
}

export async function assemble(job: Assembly, report: Report): Promise<null> {
  const { layer, paths } = job;
  const hasher = new Hasher(layer.size_bytes);
  const hash = createFileHash(formatOf(layer), layer.size_bytes, hasher);
  let [done_bytes, next_check_bytes] = [0, 0];
  const alive = (): void => report(done_bytes, layer.size_bytes);
  const source = await openSource({ kind: 'file', path: paths.metadata });
  const sink = await openSink({ kind: 'file', path: paths.file }, layer.size_bytes, alive);
  async function append(bytes: Buffer): Promise<void> {
    if (done_bytes >= next_check_bytes) {
      await needSpace(paths.file, layer.size_bytes - done_bytes);
      next_check_bytes = done_bytes + space_check_bytes;
    }
    await Promise.all([sink.write(bytes), hash.update(bytes)]);
    done_bytes += bytes.length;
    alive();
  }
  const map = await readMetadata(job, async (into) => {
    if (done_bytes >= layer.size_bytes || (await source.read(into)) < into.length)
      throw new Error('its qcow2 metadata is incomplete');
    await append(into);
  });
  await source.close();
  const checksums = new ChecksumWriter({ kind: 'file', path: paths.checksums }, map, alive);
  const next = inOrder();
  await forEachBatch(map, (buffer, pieces) => {
    const reads = pieces.map((piece) => readHeld(paths.held, piece));
    const sums = Promise.all(reads).then(() => hasher.checksumsOf(pieces));
    return next(async () => {
      await append(buffer);
      await checksums.add(await sums);
    }, sums);
  });
  await sink.end();
  const { sha256 } = await checksums.end();
  if (!isSameSum(await hash.digest(), layer) || sha256 !== layer.checksums?.sha256)
    throw new Error('its SHA-256 checksum is wrong; the next transfer sends the damaged blocks again');
  return null;
}
