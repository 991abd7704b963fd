/**
 * A disk as a stream: its magic, then all of its bytes, compressed by gzip if that was agreed on. Exactly as
 * many as the disk has are taken: one more or less fails the transfer.
 *
 * But for Ganeti's: it removes its own disks once it has sent them, and does not ask whether they arrived. So
 * nothing may fail at the end that could be known before, and a volume that is larger than it says, by the
 * rest of an extent of LVM, is taken whole.
 */
import { Readable, type Transform, Writable } from 'node:stream';
import { createGunzip, createGzip } from 'node:zlib';
import { bytes_per_mib } from '../../text/quantities.ts';
import { DriverError } from '../types.ts';
import type { TransferDisk } from './types.ts';

/** A connection over which nothing comes or goes for so long is given up. */
export const idle_timeout_ms = 120_000;
/** What a receiver of Skein's says when all is durable. */
export const receipt = 'received\n';

const chunk_bytes = 1 << 20;
/**
 * What is not on the disk yet when the last byte comes is at most so much; of Ganeti's little more than is on
 * its way.
 */
const sync_every_bytes = 256 * bytes_per_mib;
const tail_bytes = 16 * bytes_per_mib;
/** Of a volume of Ganeti's. */
const most_surplus_mib = 128;
const zeros = Buffer.alloc(chunk_bytes);

const beginning = (magic: string): Buffer => Buffer.from(`M=${magic}`);

/** @param moved is called with the length of each piece */
export function diskSource(
  { storage, disk }: TransferDisk,
  magic: string,
  moved: (bytes: number) => void,
): Readable {
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield beginning(magic);
    const size_bytes = disk.size * bytes_per_mib;
    for (let offset = 0; offset < size_bytes; offset += chunk_bytes) {
      const bytes = await storage.read(disk, offset, chunk_bytes);
      yield bytes;
      moved(bytes.byteLength);
    }
  }
  return Readable.from(pieces(), { objectMode: false, highWaterMark: chunk_bytes });
}

/**
 * Of a new disk, which is all zeros: zeros are not written, so that holes stay holes.
 * @param ended is told how many MiB came, when they are durable
 */
export function diskSink(
  { storage, disk }: TransferDisk,
  magic: string,
  moved: (bytes: number) => void,
  from_ganeti: boolean,
  ended: (size_mib: number) => void,
): Writable {
  const size_bytes = disk.size * bytes_per_mib;
  const most_bytes = size_bytes + (from_ganeti ? most_surplus_mib * bytes_per_mib : 0);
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
    if (offset + bytes.length > most_bytes)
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

/** What is between the disk and the connection; none unless it is compressed. */
export const packing = (compress: boolean): readonly Transform[] =>
  compress ? [createGzip({ level: 1 })] : [];
export const unpacking = (compress: boolean): readonly Transform[] => (compress ? [createGunzip()] : []);
