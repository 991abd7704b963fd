/**
 * Zeroes a range of a thin volume without allocating more space. Writing zeros allocates space, and a discard
 * does not guarantee zeros. So the range is read, and only the chunks that hold data are zeroed.
 */

import type { Extent, NbdConnection } from '../../nbd/nbd-connection.ts';

/** The smallest chunk that a thin pool can have. */
const empty_chunk = Buffer.alloc(64 << 10);

/** Afterwards the extent reads as zeros. @param buffer at least as long as the extent; it is overwritten */
export async function zeroData(
  disk: NbdConnection,
  { offset, length }: Extent,
  buffer: Buffer,
): Promise<void> {
  const found = buffer.subarray(0, length);
  await disk.read(found, offset);
  function hasData(at: number): boolean {
    const chunk = found.subarray(at, at + empty_chunk.length);
    return !chunk.equals(empty_chunk.subarray(0, chunk.length));
  }
  for (let at = 0; at < length; at += empty_chunk.length) {
    const first = at;
    while (at < length && hasData(at)) at += empty_chunk.length;
    if (at > first) await disk.writeZeroes({ offset: offset + first, length: Math.min(at, length) - first });
  }
}
