/**
 * Creates an empty Raft log in a directory that has none. Nothing relies on the log before this has resolved,
 * so files that a crash leaves behind may be overwritten.
 */

import { writeBoundary } from '../snapshot/snapshot-file.ts';
import type { Configuration, HardState, LogDisk } from '../types.ts';
import { chain_bytes } from './crc.ts';
import type { ChainPoint } from './segment.ts';
import { SegmentWriter } from './segment-writer.ts';

/** The number of the log's first segment file. */
export const first_segment = 1;

export async function beginLog(
  disk: LogDisk,
  configuration: Configuration,
  hard_state: HardState,
): Promise<void> {
  const base: ChainPoint = { chain: new Uint8Array(chain_bytes), batch: 0, last_index: 0 };
  const writer = await SegmentWriter.create(disk, first_segment, hard_state, base);
  await writer.close();
  await writeBoundary(disk, { sequence: 1, first_segment, meta: { index: 0, term: 0, configuration } });
}
