/** The sources and targets of copies whose bytes pass through this process. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';
import { hashOfZeros } from '../block-hashes.ts';
import { dataExtents } from '../data-extents.ts';
import type { DiskSpec, StorageDriver } from '../types.ts';
import type { CopySource, CopyTarget, Piece } from './copy-extents.ts';
import { all_data, type DataMap, orAllData } from './data-map.ts';
import type { Reader } from './reader.ts';

/**
 * Each chunk is a message of its own, so that other messages can be sent in between. It is also the most that
 * a fenced writer may leave unsynced.
 */
export const volume_chunks = { chunk_bytes: bytes_per_mib, concurrency: 4 } as const;

const zeros = Buffer.alloc(4 * bytes_per_mib);

export interface Bytes extends Piece {
  readonly bytes: Uint8Array;
}

/** The piece has at most one part, because every write to a volume is costly. It omits the outer zeros. */
export function pieceOf(bytes: Uint8Array): Bytes {
  const extents = dataExtents(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  const [first, last] = [extents[0], extents.at(-1)];
  const data =
    first && last ? [{ offset: first.offset, length: last.offset + last.length - first.offset }] : [];
  return { bytes, length: bytes.length, data };
}

/** A source that must have all of the bytes that the copy asks for. */
export const wholeSource = (from: Reader, what: string): CopySource<Bytes> => ({
  map: from.map,
  async read({ offset, length }) {
    const bytes = await from.read(length, offset);
    if (bytes.length === length) return pieceOf(bytes);
    throw new Error(`${what} ends at offset ${offset + bytes.length}, before its recorded size`);
  },
});

export const mapVolume = (storage: Pick<StorageDriver, 'mapData'>, disk: DiskSpec): DataMap =>
  orAllData((offset, end) => storage.mapData?.(disk, offset, end) ?? all_data(offset, end));

interface Writer {
  readonly map: DataMap;
  /** If present, bytes that the target already has are not written, so that thin volumes stay thin. */
  read?(range: Extent): Promise<Uint8Array>;
  write(bytes: Uint8Array, offset: number): Promise<unknown>;
  sync(): Promise<void>;
}

export function writerTarget({ map, read, write, sync }: Writer): CopyTarget<Bytes> {
  async function put(bytes: Uint8Array, offset: number, is_hole: boolean): Promise<number> {
    const { length } = bytes;
    if (!is_hole && read && Buffer.compare(await read({ offset, length }), bytes) === 0) return 0;
    await write(bytes, offset);
    return length;
  }
  return {
    map,
    // The whole piece counts, because all of it was read and perhaps sent.
    async write({ bytes }, part, offset, is_hole) {
      const written = await put(bytes.subarray(part.offset, part.offset + part.length), offset, is_hole);
      return written === 0 ? 0 : bytes.length;
    },
    zero: ({ offset, length }) => put(zeros.subarray(0, length), offset, false),
    sync,
  };
}

/** An active volume that may hold older data. If `storage` is fenced, so are the writes. */
export const volumeTarget = (storage: StorageDriver, disk: DiskSpec): CopyTarget<Bytes> =>
  writerTarget({
    map: mapVolume(storage, disk),
    read: ({ offset, length }) => storage.read(disk, offset, length),
    write: (bytes, offset) => storage.write(disk, offset, bytes),
    sync: () => storage.sync(disk),
  });

/** A target that is compared by hashes, because the source is on another host. */
export function hashedTarget(
  side: Omit<Writer, 'read'>,
  hash: (range: Extent) => Promise<string>,
): CopyTarget<Bytes> {
  const { map, write, sync } = writerTarget(side);
  return {
    map,
    write,
    sync,
    hash: async (range, is_hole) => (is_hole ? hashOfZeros(range.length) : hash(range)),
  };
}
