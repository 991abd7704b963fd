/**
 * Streams a disk to or from another cluster. The stream is the magic string followed by all of the disk's
 * bytes, compressed with gzip if both sides agreed on that. The receiver expects exactly the disk's size, and
 * fails the transfer if there is one byte more or less.
 *
 * A sender that is Ganeti is an exception. Ganeti removes its own disks once it has sent them, without
 * checking that they arrived. So any failure that can be detected early must not be left for the end. And a
 * volume that is larger than its stated size, by the rest of an LVM extent, is accepted completely.
 */
import { Readable, type Transform, Writable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { bytes_per_mib } from '../../text/quantities.ts';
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
const zeros = Buffer.alloc(chunk_bytes);

const beginning = (magic: string): Buffer => Buffer.from(`M=${magic}`);

/**
 * @param moved Called with the length of each piece.
 * @param beforeEnd The last piece is sent when this has resolved.
 */
export function diskSource(
  { storage, disk }: TransferDisk,
  magic: string,
  moved: (bytes: number) => void,
  beforeEnd: () => Promise<void>,
): Readable {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield beginning(magic);
    const size_bytes = disk.size * bytes_per_mib;
    for (let offset = 0; offset < size_bytes; offset += chunk_bytes) {
      const bytes = await storage.read(disk, offset, chunk_bytes);
      if (offset + chunk_bytes >= size_bytes) await beforeEnd();
      yield bytes;
      moved(bytes.byteLength);
    }
  }
  return Readable.from(pieces(), { objectMode: false, highWaterMark: chunk_bytes });
}

/**
 * Returns a stream that writes to a new disk. The disk must read as zeros, because zeros are not written, so
 * that holes stay holes.
 * @param ended Called with the number of MiB received, once they are durable.
 */
export function diskSink(
  { storage, disk }: TransferDisk,
  magic: string,
  moved: (bytes: number) => void,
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
  let synced = 0;

  async function flush(): Promise<void> {
    const bytes = held.length === 1 ? held[0]! : Buffer.concat(held);
    held = [];
    held_bytes = 0;
    if (offset + bytes.length > max_bytes)
      throw new DriverError('invalid', `received too much data for ${what}: expected ${disk.size} MiB`);
    if (!bytes.equals(zeros.subarray(0, bytes.length))) await storage.write(disk, offset, bytes);
    offset += bytes.length;
    moved(bytes.length);
    const tail_begins = size_bytes - tail_bytes;
    if (offset - synced < sync_every_bytes && !(synced < tail_begins && offset >= tail_begins)) return;
    await storage.sync(disk);
    synced = offset;
  }

  async function take(chunk: Buffer): Promise<void> {
    const here = Math.min(head_left.length, chunk.length);
    if (!chunk.subarray(0, here).equals(head_left.subarray(0, here)))
      throw new DriverError('invalid', `the data for ${what} does not begin with the agreed magic string`);
    head_left = head_left.subarray(here);
    let rest = chunk.subarray(here);
    while (rest.length > 0) {
      const part = rest.subarray(0, chunk_bytes - held_bytes);
      held.push(part);
      held_bytes += part.length;
      rest = rest.subarray(part.length);
      if (held_bytes === chunk_bytes) await flush();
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
