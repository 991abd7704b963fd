/**
 * Sends those ranges of a mirrored disk again that the secondary had not synced when an earlier connection
 * ended, because it may have lost them. The data is read from the primary replica, and the secondary syncs
 * each write. QEMU's requests wait meanwhile. If the guest overwrites a range during the read, QEMU therefore
 * sends the newer data afterwards.
 */
import { constants } from 'node:fs';
import { type FileHandle, open, stat } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { command, requestHeader } from '../drivers/mirror/gate/nbd-wire.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import { allocateShared } from '../drivers/storage/shared-buffer.ts';
import type { StallClock } from './stall-watch.ts';
import { max_range_bytes, type Range, type UnsyncedRanges } from './unsynced-ranges.ts';

const batch_writes = 16;
const page_bytes = 4096;

/**
 * Sends all ranges in `unsynced`. It has no timeout of its own, and rejects when `link` is destroyed. On
 * success, the link is paused again.
 * @param onProgress is called whenever sent ranges have been removed from `unsynced`
 */
export async function resend(
  unsynced: UnsyncedRanges,
  path: string,
  link: Socket,
  clock: StallClock,
  onProgress: () => void,
): Promise<void> {
  // QEMU bypasses the page cache of a block device, so that cache may be outdated.
  const direct = (await clock.without(stat(path))).isBlockDevice() ? constants.O_DIRECT : 0;
  const file = await clock.without(open(path, constants.O_RDONLY | direct));
  try {
    const read = rangeReader(file);
    while (unsynced.ranges.length > 0) {
      const writes: Buffer[] = [];
      for (const range of nextBatch(unsynced.ranges)) {
        const header = requestHeader(command.write, 0, BigInt(writes.length), range.offset, range.length);
        writes.push(Buffer.concat([header, await clock.without(read(range))]));
      }
      await exchange(link, writes);
      // Do not remove the ranges after a close, because the next connection may already be sending the same
      // ones.
      if (link.destroyed) throw new Error('the connection was closed');
      unsynced.remove(writes.length);
      onProgress();
    }
  } finally {
    await file.close();
  }
}

function nextBatch(ranges: readonly Range[]): readonly Range[] {
  let bytes = 0;
  return ranges.slice(0, batch_writes).filter(({ length }) => {
    bytes += length;
    return bytes <= max_range_bytes;
  });
}

/**
 * Returns a function that reads a range of the file. It reuses one buffer, so each result is valid only until
 * the next call.
 */
function rangeReader(file: FileHandle): (range: Range) => Promise<Buffer> {
  const memory = allocateShared(max_range_bytes + page_bytes);
  return async ({ offset, length }) => {
    const skipped = offset % page_bytes;
    const bytes = Math.ceil((skipped + length) / page_bytes) * page_bytes;
    const { buffer, bytesRead } = await file.read(memory, 0, bytes, offset - skipped);
    if (bytesRead < skipped + length)
      throw new Error(`the primary replica ends before byte ${offset + length}`);
    return buffer.subarray(skipped, skipped + length);
  };
}

/** Resolves when all of these writes have succeeded. */
async function exchange(link: Socket, writes: readonly Buffer[]): Promise<void> {
  const guard = new TransmissionGuard({ max_in_flight: batch_writes, errors: 'refuse' });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const onClose = (): void => reject(new Error('the peer closed the connection'));
  const onData = (chunk: Buffer): void => {
    guard.replies(chunk);
    if (guard.fault !== null) reject(new Error(`replica: ${guard.fault.message}`));
    else if (guard.in_flight === 0) resolve();
  };
  if (link.destroyed) onClose();
  link.on('data', onData).on('close', onClose).resume();
  for (const write of writes) {
    guard.requests(write);
    link.write(write);
  }
  await promise.finally(() => link.off('data', onData).off('close', onClose).pause());
}
