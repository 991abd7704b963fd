/**
 * Sends only those blocks of a large write that the secondary replica does not have yet (docs/internals/mirror.md,
 * "Checksums"). The primary's gate holds the write back, and sends a read request with the same handle and a private
 * flag. The secondary's gate answers with checksums instead of data, and the primary's gate then sends the blocks that
 * differ.
 *
 * QEMU gets its reply only when the whole write is in the secondary replica. Until then, QEMU sends no other write for
 * the same range. This file does no I/O.
 */
import { hash } from 'node:crypto';
import { type Message, MessageTap } from './message-tap.ts';
import {
  command,
  no_hole_flag,
  reply_header_bytes,
  request_header_bytes,
  simple_reply_magic,
} from './nbd-wire.ts';

/** This is the granularity of the bitmap in which QEMU records the blocks that differ. */
export const block_bytes = 64 << 10;
const sum_bytes = 32;
const sums_flag = 0x8000;
/** QEMU copies in pieces of this size at most. */
const max_compared_bytes = 1 << 20;
/**
 * One write is split into at most this many. Each waits for the disk, and together they must not take so long that the
 * secondary appears to hang.
 */
const max_runs = 4;

const no_data: Message = { data_bytes: 0 };

/**
 * Both gates intercept the requests and the replies of a connection. A `TransmissionGuard` has already validated the
 * requests.
 */
abstract class Taps {
  /** How to treat the successful reply to each request, by its handle. A reply with an error is forwarded unchanged. */
  protected readonly expected = new Map<bigint, Message>();
  readonly requests = new MessageTap(request_header_bytes, (bytes, at) => {
    const type = bytes.readUInt16BE(at + 6);
    const data_bytes = bytes.readUInt32BE(at + 24);
    if (type === command.read) this.expected.set(bytes.readBigUInt64BE(at + 8), { data_bytes });
    // Zeros have a length, but no data that would have to be buffered.
    const is_too_large = type !== command.write_zeroes && data_bytes > max_compared_bytes;
    const own = is_too_large ? null : this.take(type, bytes.readUInt16BE(at + 4), data_bytes);
    return own ?? (type === command.write ? { data_bytes } : no_data);
  });
  readonly replies = new MessageTap(reply_header_bytes, (bytes, at) => {
    if (this.expected.size === 0) return no_data;
    const handle = bytes.readBigUInt64BE(at + 8);
    const good = bytes.readUInt32BE(at) === simple_reply_magic && bytes.readUInt32BE(at + 4) === 0;
    const message = good ? this.expected.get(handle) : undefined;
    this.expected.delete(handle);
    return message ?? no_data;
  });

  /** Says how to replace a request of this kind. It returns null if the request is forwarded unchanged. */
  protected abstract take(type: number, flags: number, length: number): Message | null;
}

/**
 * The primary's end of one connection. A reply can insert new requests, so call `requests.push` after `replies.push`.
 */
export class ChecksumClient extends Taps {
  readonly #compares: () => boolean;

  /** @param compares is called for each large write, and says whether checksums are compared for it */
  constructor(compares: () => boolean) {
    super();
    this.#compares = compares;
  }

  protected take(type: number, _flags: number, length: number): Message | null {
    if (type !== command.write || length < block_bytes || !this.#compares()) return null;
    return { data_bytes: length, replace: (write) => [this.#ask(write)] };
  }

  #ask(write: Buffer): Buffer {
    const data = write.subarray(request_header_bytes);
    const own = sumsOf(data);
    this.expected.set(write.readBigUInt64BE(8), {
      data_bytes: own.length * sum_bytes,
      replace: (reply) => this.#goOn(write, differing(own, reply.subarray(reply_header_bytes)), reply),
    });
    const ask = Buffer.from(write.subarray(0, request_header_bytes));
    ask.writeUInt16BE(sums_flag, 4);
    ask.writeUInt16BE(command.read, 6);
    return ask;
  }

  /**
   * Sends the next range of blocks that differ. If none is left, the last reply goes to QEMU as the reply to its write.
   */
  #goOn(write: Buffer, [run, ...rest]: readonly Run[], reply: Buffer): readonly Buffer[] {
    if (run === undefined) return [reply.subarray(0, reply_header_bytes)];
    const data = write.subarray(request_header_bytes).subarray(run.from, run.to);
    const header = Buffer.from(write.subarray(0, request_header_bytes));
    header.writeBigUInt64BE(write.readBigUInt64BE(16) + BigInt(run.from), 16);
    header.writeUInt32BE(data.length, 24);
    this.requests.insert(header, data);
    const replace = (next: Buffer) => this.#goOn(write, rest, next);
    this.expected.set(write.readBigUInt64BE(8), { data_bytes: 0, replace });
    return [];
  }
}

/**
 * The secondary's end of one connection. It turns a request for checksums into an ordinary read, and hashes the data of
 * the reply. It also lets zeros become holes: QEMU 10 forbids that even for the holes that a resync copies, which would
 * fill a sparse replica.
 */
export class ChecksumServer extends Taps {
  protected take(type: number, flags: number, length: number): Message | null {
    if (type === command.write_zeroes && (flags & no_hole_flag) !== 0) {
      const sparse = (zeros: Buffer) => {
        zeros.writeUInt16BE(flags & ~no_hole_flag, 4);
        return [zeros];
      };
      return { data_bytes: 0, replace: sparse };
    }
    if (type !== command.read || flags !== sums_flag) return null;
    const summed = (reply: Buffer) => [
      reply.subarray(0, reply_header_bytes),
      ...sumsOf(reply.subarray(reply_header_bytes)),
    ];
    const plain = (read: Buffer) => {
      this.expected.set(read.readBigUInt64BE(8), { data_bytes: length, replace: summed });
      read.writeUInt16BE(0, 4);
      return [read];
    };
    return { data_bytes: 0, replace: plain };
  }
}

/** A range within the data of a write. `to` may be beyond the end of that data. */
interface Run {
  readonly from: number;
  to: number;
}

function sumsOf(data: Buffer): readonly Buffer[] {
  return Array.from({ length: Math.ceil(data.length / block_bytes) }, (_, at) =>
    hash('sha256', data.subarray(at * block_bytes, (at + 1) * block_bytes), 'buffer'),
  );
}

function differing(own: readonly Buffer[], theirs: Buffer): readonly Run[] {
  const runs: Run[] = [];
  for (const [at, sum] of own.entries()) {
    if (sum.equals(theirs.subarray(at * sum_bytes, (at + 1) * sum_bytes))) continue;
    const [from, to] = [at * block_bytes, (at + 1) * block_bytes];
    const last = runs.at(-1);
    if (last !== undefined && (last.to === from || runs.length === max_runs)) last.to = to;
    else runs.push({ from, to });
  }
  return runs;
}
