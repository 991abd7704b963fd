/**
 * Streams a disk to or from another cluster. The stream is the magic string followed by all of the disk's
 * bytes, compressed with gzip if both sides agreed on that. The receiver expects exactly the disk's size, and
 * fails the transfer if there is one byte more or less.
 *
 * Two Skein clusters leave out the zeros if their TLS handshake agrees on {@link sparse_protocol}. Each MiB
 * then follows its offset. The last MiB is always sent, so that the length still proves completeness.
 *
 * A sender that is Ganeti is an exception. Ganeti removes its own disks once it has sent them, without
 * checking that they arrived. So any failure that can be detected early must not be left for the end. And a
 * volume that is larger than its stated size, by the rest of an LVM extent, is accepted completely.
 */

import { Readable, type Transform, Writable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { bytes_per_mib } from '../../text/quantities.ts';
import { all_data } from '../storage/copy/data-map.ts';
import { chunksWithData } from '../storage/copy/visit-chunks.ts';
import { mapVolume } from '../storage/copy/volume-sides.ts';
import { isZero } from '../storage/data-extents.ts';
import { DriverError } from '../types.ts';
import type { TransferDisk } from './types.ts';

/** A connection is closed if no data moves in either direction for this long. */
export const idle_timeout_ms = 120_000;

const chunk_bytes = 1 << 20;
/**
 * The disk is synced after this many bytes, which bounds the unsynced data when the last byte arrives. It is
 * also synced `tail_bytes` before the end, because Ganeti does not wait for a receipt, and little may then be
 * left to fail.
 */
const sync_every_bytes = 256 * bytes_per_mib;
const tail_bytes = 16 * bytes_per_mib;
/** How much larger than its stated size a volume from Ganeti may be. */
const max_surplus_mib = 128;
/** The name for ALPN. Ganeti and releases up to 0.3.0 neither offer nor accept it. */
export const sparse_protocol = 'skein-sparse/1';
const offset_bytes = 8;
/**
 * While a device without holes is read, one of this many empty chunks is sent, to keep the connection open.
 */
const most_skipped_chunks = 64;

/** One connection of a transfer. */
export interface Wire {
  readonly magic: string;
  readonly is_sparse: boolean;
  /** Is awaited after each piece, with the progress on the disk and the data that it had. */
  moved(passed_bytes: number, data_bytes: number): Promise<void>;
}

const beginning = (magic: string): Buffer => Buffer.from(`M=${magic}`);

/** @param beforeEnd The last piece is sent when this has resolved. */
export function diskSource(
  { storage, disk }: TransferDisk,
  { magic, is_sparse, moved }: Wire,
  beforeEnd: () => Promise<void>,
): Readable {
  const size_bytes = disk.size * bytes_per_mib;
  const last = size_bytes - chunk_bytes;
  async function* offsets(): AsyncGenerator<number> {
    const map = is_sparse ? mapVolume(storage, disk) : all_data;
    for await (const { offset } of chunksWithData([map], { size_bytes: last, chunk_bytes })) yield offset;
    if (last >= 0) yield last;
  }
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield beginning(magic);
    let [position, skipped] = [0, 0];
    for await (const offset of offsets()) {
      const bytes = await storage.read(disk, offset, chunk_bytes);
      const is_zero = isZero(bytes);
      if (is_sparse && offset < last && is_zero && ++skipped % most_skipped_chunks !== 0) continue;
      if (offset === last) await beforeEnd();
      if (is_sparse) yield offsetField(offset);
      yield bytes;
      await moved(offset + bytes.byteLength - position, is_zero ? 0 : bytes.byteLength);
      position = offset + bytes.byteLength;
    }
  }
  return Readable.from(pieces(), { objectMode: false, highWaterMark: chunk_bytes });
}

function offsetField(offset: number): Buffer {
  const field = Buffer.alloc(offset_bytes);
  field.writeBigUInt64BE(BigInt(offset));
  return field;
}

/**
 * Returns a stream that writes to a new disk. The disk must read as zeros, because zeros are not written, so
 * that holes stay holes.
 * @param ended Called with the number of MiB received, once they are durable.
 */
export function diskSink(
  { storage, disk }: TransferDisk,
  { magic, is_sparse, moved }: Wire,
  from_ganeti: boolean,
  ended: (size_mib: number) => void,
): Writable {
  const size_bytes = disk.size * bytes_per_mib;
  const max_bytes = size_bytes + (from_ganeti ? max_surplus_mib * bytes_per_mib : 0);
  const head = beginning(magic);
  const what = `disk ${disk.index}`;
  let head_left = head;
  let held: Buffer[] = [];
  let held_bytes = 0;
  let offset = 0;
  let unsynced_bytes = 0;
  const record_bytes = chunk_bytes + (is_sparse ? offset_bytes : 0);

  /** Returns the data of a record, and its place on the disk. */
  function placed(record: Buffer): readonly [bytes: Buffer, at: number] {
    if (!is_sparse) return [record, offset];
    const at = record.length === record_bytes ? Number(record.readBigUInt64BE()) : -1;
    if (at < offset) throw new DriverError('invalid', `the data for ${what} is incomplete or out of order`);
    return [record.subarray(offset_bytes), at];
  }

  async function flush(): Promise<void> {
    const [bytes, at] = placed(held.length === 1 ? held[0]! : Buffer.concat(held));
    held = [];
    held_bytes = 0;
    if (at + bytes.length > max_bytes)
      throw new DriverError('invalid', `received too much data for ${what}: expected ${disk.size} MiB`);
    if (!isZero(bytes)) await storage.write(disk, at, bytes);
    const before = offset;
    offset = at + bytes.length;
    unsynced_bytes += bytes.length;
    // The receiver never waits, because Ganeti deletes its disks as soon as the socket has taken them.
    await moved(offset - before, 0);
    const tail_begins = size_bytes - tail_bytes;
    const enters_tail = before < tail_begins && offset >= tail_begins;
    if (unsynced_bytes < sync_every_bytes && !enters_tail) return;
    await storage.sync(disk);
    unsynced_bytes = 0;
  }

  async function take(chunk: Buffer): Promise<void> {
    const here = Math.min(head_left.length, chunk.length);
    if (!chunk.subarray(0, here).equals(head_left.subarray(0, here)))
      throw new DriverError('invalid', `the data for ${what} does not begin with the agreed magic string`);
    head_left = head_left.subarray(here);
    let rest = chunk.subarray(here);
    while (rest.length > 0) {
      const part = rest.subarray(0, record_bytes - held_bytes);
      held.push(part);
      held_bytes += part.length;
      rest = rest.subarray(part.length);
      if (held_bytes === record_bytes) await flush();
    }
  }

  async function finish(): Promise<void> {
    if (held_bytes > 0) await flush();
    if (offset < size_bytes)
      throw new DriverError(
        'invalid',
        `received ${offset} bytes for ${what}: expected ${size_bytes}, the complete raw disk`,
      );
    await storage.sync(disk);
    ended(Math.ceil(offset / bytes_per_mib));
  }

  const calling = (work: Promise<void>, done: (error?: Error | null) => void): void =>
    void work.then(() => done(), done);
  return new Writable({
    highWaterMark: chunk_bytes,
    write: (chunk: Buffer, _encoding, done) => calling(take(chunk), done),
    final: (done) => calling(finish(), done),
  });
}

/**
 * Returns the transforms between the disk and the connection: gzip if the transfer is compressed, and
 * otherwise none.
 */
export const packing = (compress: boolean): readonly Transform[] =>
  compress ? [createGzip({ level: 1 })] : [];
export const unpacking = (compress: boolean): readonly Transform[] => (compress ? [createGunzip()] : []);
