/**
 * Zeroes the space that a volume gains when it grows. Another node may have to complete that after a
 * failover, so unfinished work is marked in the volume itself. Its last block, which the guest has not seen
 * yet, holds the offset at which the zeroing must begin.
 */

import { constants } from 'node:fs';
import { zeroRange } from '../block-device.ts';
import { withFencedWriter } from '../fenced-writer.ts';
import { filesFor } from '../storage-files.ts';
import type { WriteFence } from '../types.ts';

export interface Device {
  /** The path of the device, with all symbolic links resolved. */
  readonly node: string;
  readonly size_bytes: number;
}

const block_bytes = 4096;

const markPrefix = (volume: string): string => `skein: zero ${volume} from `;

/** The offset from which the device still has to be zeroed; null if there is nothing to do. */
export async function unzeroedFrom({ node, size_bytes }: Device, volume: string): Promise<number | null> {
  if (size_bytes < block_bytes) return null;
  const last = await filesFor(node).withFile(node, constants.O_RDONLY, (file) =>
    file.read(block_bytes, size_bytes - block_bytes),
  );
  const text = last.toString('latin1');
  const prefix = markPrefix(volume);
  const offset = text.startsWith(prefix) ? Number.parseInt(text.slice(prefix.length), 10) : -1;
  return offset >= 0 && offset < size_bytes && offset % 512 === 0 ? offset : null;
}

export async function zeroNewSpace(
  { node, size_bytes }: Device,
  volume: string,
  from: number,
  fence: WriteFence,
): Promise<void> {
  const last = Math.max(from, size_bytes - block_bytes);
  const mark = Buffer.alloc(size_bytes - last);
  mark.write(`${markPrefix(volume)}${from}\n`, 'latin1');
  await withFencedWriter(fence, async (write) => {
    await write(node, last, mark);
    await zeroRange(node, from, last - from, fence.signal, fence.admit);
    await write(node, last, Buffer.alloc(mark.length));
  });
}
