/**
 * Carries single disk blocks from the child process that reads a disk to its parent, the agent. Each block is
 * sent as a record with its number and checksum, followed by its data.
 */

import { type BlockChecksum, readRecords, record_bytes, writeRecord } from '../../nbd/block-checksums.ts';
import type { Block } from '../types.ts';
import { cluster_bytes } from './cluster-map.ts';
import type { Sink } from './types.ts';

const frame_bytes = record_bytes + cluster_bytes;

/** @param data has one cluster for each checksum */
export async function writeBlocks(
  sink: Sink,
  data: Buffer,
  checksums: readonly BlockChecksum[],
  isWanted: (checksum: BlockChecksum) => boolean,
): Promise<void> {
  const frame = Buffer.allocUnsafe(frame_bytes);
  for (const [at, checksum] of checksums.entries()) {
    if (!isWanted(checksum)) continue;
    writeRecord(checksum, frame, 0);
    data.copy(frame, record_bytes, at * cluster_bytes, (at + 1) * cluster_bytes);
    await sink.write(frame);
  }
}

/** An incomplete block at the end is dropped, because only a process that has failed leaves one. */
export async function* readBlocks(chunks: AsyncIterable<Buffer>): AsyncGenerator<Block> {
  let frame = Buffer.allocUnsafe(frame_bytes);
  let filled = 0;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(frame, filled, at);
      at += copied;
      filled += copied;
      if (filled < frame_bytes) break;
      yield { ...readRecords(frame.subarray(0, record_bytes))[0]!, bytes: frame.subarray(record_bytes) };
      [frame, filled] = [Buffer.allocUnsafe(frame_bytes), 0];
    }
}
