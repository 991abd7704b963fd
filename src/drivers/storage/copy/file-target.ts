/** Copies a volume into an open file or block device. The bytes of a file stay in the storage helper. */

import { dataExtents } from '../data-extents.ts';
import type { Chunk, OpenFile } from '../storage-files.ts';
import { type CopyOptions, copyExtents } from './copy-extents.ts';
import { all_data, no_data } from './data-map.ts';
import type { Reader } from './reader.ts';
import type { LoopControl } from './visit-chunks.ts';

export const file_chunks = { chunk_bytes: 4 << 20, concurrency: 3 } as const;
const zeros = Buffer.alloc(file_chunks.chunk_bytes);

export interface FillOptions extends LoopControl, Pick<CopyOptions, 'beforeWrite'> {
  /** True if the target reads as zeros, as a new file or thin volume does, so that zeros are not written. */
  readonly zeroed?: boolean;
}

const chunkOf = (bytes: Buffer): Chunk => ({
  length: bytes.length,
  data: dataExtents(bytes),
  write: (to, { offset, length }, at) => to.write(bytes.subarray(offset, offset + length), at),
});

/** The copy is durable. A source that has not been grown yet counts as zeros beyond its end. */
export async function fillFile(
  to: OpenFile,
  from: Reader,
  size_bytes: number,
  options: FillOptions,
): Promise<void> {
  await copyExtents<Chunk>(
    {
      map: from.map,
      read: ({ offset, length, slot }) =>
        from.readChunk?.(length, offset, slot) ?? from.read(length, offset).then(chunkOf),
    },
    {
      map: options.zeroed ? no_data : all_data,
      write: (chunk, part, offset) => chunk.write(to, part, offset).then(() => part.length),
      zero: ({ offset, length }) => to.write(zeros.subarray(0, length), offset).then(() => length),
      sync: () => to.sync(),
    },
    { ...options, ...file_chunks, size_bytes },
  );
}
