/** Makes a target equal to a source, whatever kind of volume each of them is (docs/internals/copying.md). */

import type { Extent } from '../../nbd/nbd-connection.ts';
import type { DataMap } from './data-map.ts';
import { type LoopOptions, type Visit, visitChunks } from './visit-chunks.ts';

/** A chunk that has been read. Its bytes may be in another process. */
export interface Piece {
  /** If this is less than was asked for, the source ends there, and the rest counts as zeros. */
  readonly length: number;
  /** The parts that are not zeros. Their offsets count from the beginning of the piece. */
  readonly data: readonly Extent[];
}

export interface CopySource<P extends Piece> {
  readonly map: DataMap;
  /**
   * @param hash The hash of what the target has in that range, if the target can tell.
   * @returns Null if the source has the same hash.
   */
  read(chunk: Visit, hash: string | undefined): Promise<P | null>;
}

export interface CopyTarget<P extends Piece> {
  readonly map: DataMap;
  /** Present if it is cheaper to compare than to transfer, as it is between hosts. */
  hash?(range: Extent, is_hole: boolean): Promise<string>;
  /**
   * Writes a part of a piece, and resolves to the number of bytes that had to be written.
   * @param is_hole True if the target is known to read as zeros there.
   */
  write(piece: P, part: Extent, offset: number, is_hole: boolean): Promise<number>;
  /**
   * Makes a range of at most one chunk read as zeros, and resolves as {@link write} does. Without it, the
   * holes of the source are read like its data, and the source must not be short.
   */
  zero?(range: Extent): Promise<number>;
  sync(): Promise<void>;
}

export interface CopyOptions extends LoopOptions {
  /**
   * Called before each write, with its size and that of the writes that are still under way. It rejects to
   * keep a reserve of free space.
   */
  readonly beforeWrite?: ((bytes: number) => Promise<void>) | undefined;
}

/**
 * A sync begins after this many bytes. Much dirty data in the page cache would stall other writers, and the
 * last sync could exceed its timeout.
 */
const max_unsynced_bytes = 64 << 20;

async function copyChunk<P extends Piece>(
  source: CopySource<P>,
  target: CopyTarget<P>,
  chunk: Visit,
  claim: (bytes: number) => Promise<void>,
): Promise<number> {
  const { offset, length } = chunk;
  const [in_source, in_target] = chunk.has_data;
  if (!in_source && target.zero) return await target.zero({ offset, length });
  const piece = await source.read(chunk, await target.hash?.({ offset, length }, !in_target));
  if (piece === null) return 0;
  const parts = in_target && piece.length > 0 ? [{ offset: 0, length: piece.length }] : piece.data;
  if (parts.length > 0) await claim(parts.reduce((sum, part) => sum + part.length, 0));
  let written_bytes = 0;
  for (const part of parts)
    written_bytes += await target.write(piece, part, offset + part.offset, !in_target);
  if (!in_target || piece.length === length) return written_bytes;
  const rest = { offset: offset + piece.length, length: length - piece.length };
  if (!target.zero) throw new Error(`the source of the copy ends at offset ${rest.offset}`);
  return written_bytes + (await target.zero(rest));
}

/**
 * Copies the source, and syncs the target. Resolves to the number of bytes that were written. Even after a
 * failure, nothing is still being written when this ends.
 */
export async function copyExtents<P extends Piece>(
  source: CopySource<P>,
  target: CopyTarget<P>,
  options: CopyOptions,
): Promise<number> {
  const claims = Array<number>(options.concurrency).fill(0);
  let unsynced_bytes = 0;
  let syncing = Promise.resolve();
  let written_bytes: number;
  try {
    written_bytes = await visitChunks([source.map, target.map], options, async (chunk) => {
      const claim = async (bytes: number): Promise<void> => {
        claims[chunk.slot] = bytes;
        await options.beforeWrite?.(claims.reduce((sum, each) => sum + each, 0));
      };
      const bytes = await copyChunk(source, target, chunk, claim);
      claims[chunk.slot] = 0;
      unsynced_bytes += bytes;
      if (unsynced_bytes < max_unsynced_bytes) return bytes;
      // The copy continues during one sync, but waits for it before the next.
      const earlier = syncing;
      unsynced_bytes = 0;
      syncing = earlier.then(() => target.sync());
      syncing.catch(() => undefined);
      await earlier;
      return bytes;
    });
  } finally {
    await syncing.catch(() => undefined);
  }
  // The kernel reports a lost write only once, so a later sync would hide the failure of this one.
  await syncing;
  await target.sync();
  return written_bytes;
}
