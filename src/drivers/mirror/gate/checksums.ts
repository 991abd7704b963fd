/**
 * Sends only those blocks of a large write that the secondary replica does not have yet
 * (docs/internals/mirror.md, "Checksums"). Writes travel over NBD between the disk gates, which are the
 * replication processes of the two hosts. The primary's gate holds the write back, and sends a read request
 * with the same handle and a private flag. The secondary's gate answers with checksums instead of data, and
 * the primary's gate then sends the blocks that differ.
 *
 * QEMU gets its reply only when the whole write is in the secondary replica. Until then, QEMU sends no other
 * write for the same range. This file does no I/O.
 */
import { type BlockSum, sha256_sum } from './block-sums.ts';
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
/** The largest request whose checksums are compared. QEMU's resync copies in pieces of at most this size. */
const max_compared_bytes = 1 << 20;
/**
 * One write is split into at most this many smaller writes. Each waits for the disk, and together they must
 * not take so long that the secondary appears to hang.
 */
const max_runs = 4;

const no_data: Message = { data_bytes: 0 };
/**
 * Turns a discard into a write of zeros. The secondary's export ignores discards, but the range must read as
 * zeros, like the hole that the discard has left in the primary replica.
 */
const discard_as_zeros: Message = {
  data_bytes: 0,
  replace(request) {
    request.writeUInt16BE(command.write_zeroes, 6);
    return [request];
  },
};

/**
 * Both gates intercept the requests and the replies of a connection. A `TransmissionGuard` has already
 * validated the requests.
 */
abstract class Taps {
  /**
   * How to treat the successful reply to each request, by its handle. A reply with an error is forwarded
   * unchanged.
   */
  protected readonly expected = new Map<bigint, Message>();
  readonly requests = new MessageTap(request_header_bytes, (bytes, at) => {
    const type = bytes.readUInt16BE(at + 6);
    const data_bytes = bytes.readUInt32BE(at + 24);
    if (type === command.read) this.expected.set(bytes.readBigUInt64BE(at + 8), { data_bytes });
    const has_data = type === command.read || type === command.write;
    const is_too_large = has_data && data_bytes > max_compared_bytes;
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
 * The primary's end of one connection. A reply can insert new requests, so call `requests.push` after
 * `replies.push`.
 */
export class ChecksumClient extends Taps {
  readonly #compares: () => boolean;
  readonly #sum: BlockSum;
  #matched_bytes = 0;

  /** @param compares is called for each large write, and says whether checksums are compared for it */
  constructor(compares: () => boolean, sum: BlockSum = sha256_sum) {
    super();
    this.#compares = compares;
    this.#sum = sum;
  }

  /** How much data was not sent, because the secondary had it. */
  get matched_bytes(): number {
    return this.#matched_bytes;
  }

  protected take(type: number, _flags: number, length: number): Message | null {
    if (type === command.trim) return discard_as_zeros;
    if (type !== command.write || length < block_bytes || !this.#compares()) return null;
    return {
      data_bytes: length,
      replacePieces: (pieces) => [this.#ask(split(pieces, request_header_bytes))],
    };
  }

  #ask(write: Blocks): Buffer {
    this.expected.set(write.header.readBigUInt64BE(8), {
      data_bytes: write.blocks.length * this.#sum.bytes,
      replace: (reply) => {
        // The local checksums are computed only when the reply arrives, so that the request could be sent
        // without delay.
        const runs = differing(write.blocks.map(this.#sum.of), reply.subarray(reply_header_bytes));
        const sent = runs.flatMap((run) => dataOf(write, run));
        this.#matched_bytes += write.header.readUInt32BE(24) - lengthOf(sent);
        return this.#goOn(write, runs, reply);
      },
    });
    const ask = Buffer.from(write.header);
    ask.writeUInt16BE(this.#sum.flag, 4);
    ask.writeUInt16BE(command.read, 6);
    return ask;
  }

  /**
   * Sends the next range of blocks that differ. If none is left, the last reply goes to QEMU as the reply to
   * its write.
   */
  #goOn(write: Blocks, [run, ...rest]: readonly Run[], reply: Buffer): readonly Buffer[] {
    if (run === undefined) return [reply.subarray(0, reply_header_bytes)];
    const data = dataOf(write, run);
    const header = Buffer.from(write.header);
    header.writeBigUInt64BE(header.readBigUInt64BE(16) + BigInt(run.from * block_bytes), 16);
    header.writeUInt32BE(lengthOf(data), 24);
    this.requests.insert(header, ...data);
    const replace = (next: Buffer) => this.#goOn(write, rest, next);
    this.expected.set(header.readBigUInt64BE(8), { data_bytes: 0, replace });
    return [];
  }
}

/**
 * The secondary's end of one connection. It turns a request for checksums into an ordinary read, and hashes
 * the data of the reply. It also lets zeros become holes: QEMU 10 forbids that even for the holes that a
 * resync copies, which would fill a sparse replica.
 */
export class ChecksumServer extends Taps {
  readonly #sums: readonly BlockSum[];
  readonly #takesZeros: (request: Buffer) => boolean;

  /**
   * @param takesZeros Called for each request to write zeros. If it returns true, it has taken the request
   * over, and must answer it or insert it again later.
   */
  constructor(
    sums: readonly BlockSum[] = [sha256_sum],
    takesZeros: (request: Buffer) => boolean = () => false,
  ) {
    super();
    this.#sums = sums;
    this.#takesZeros = takesZeros;
  }

  protected take(type: number, flags: number, length: number): Message | null {
    if (type === command.write_zeroes) {
      const sparse = (zeros: Buffer) => {
        zeros.writeUInt16BE(flags & ~no_hole_flag, 4);
        return this.#takesZeros(zeros) ? [] : [zeros];
      };
      return { data_bytes: 0, replace: sparse };
    }
    const sum = type === command.read && this.#sums.find(({ flag }) => flag === flags);
    if (!sum) return null;
    const summed = (reply: readonly Buffer[]) => {
      const { header, blocks } = split(reply, reply_header_bytes);
      return [header, ...blocks.map(sum.of)];
    };
    const plain = (read: Buffer) => {
      this.expected.set(read.readBigUInt64BE(8), { data_bytes: length, replacePieces: summed });
      read.writeUInt16BE(0, 4);
      return [read];
    };
    return { data_bytes: 0, replace: plain };
  }
}

/** A message, with the pieces of each block of its data. */
interface Blocks {
  readonly header: Buffer;
  readonly blocks: readonly (readonly Buffer[])[];
}

/** A range of blocks, by their indexes. It excludes `to`. */
interface Run {
  readonly from: number;
  to: number;
}

const dataOf = ({ blocks }: Blocks, { from, to }: Run): readonly Buffer[] => blocks.slice(from, to).flat();
const lengthOf = (pieces: readonly Buffer[]): number => pieces.reduce((sum, { length }) => sum + length, 0);

function split(pieces: readonly Buffer[], header_bytes: number): Blocks {
  const parts: Buffer[][] = [[]];
  let missing_bytes = header_bytes;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      if (missing_bytes === 0) {
        parts.push([]);
        missing_bytes = block_bytes;
      }
      const taken = piece.subarray(at, at + missing_bytes);
      parts.at(-1)!.push(taken);
      at += taken.length;
      missing_bytes -= taken.length;
    }
  }
  return { header: Buffer.concat(parts[0]!), blocks: parts.slice(1) };
}

function differing(own: readonly Buffer[], theirs: Buffer): readonly Run[] {
  const runs: Run[] = [];
  for (const [at, sum] of own.entries()) {
    if (sum.equals(theirs.subarray(at * sum.length, (at + 1) * sum.length))) continue;
    const last = runs.at(-1);
    if (last !== undefined && (last.to === at || runs.length === max_runs)) last.to = at + 1;
    else runs.push({ from: at, to: at + 1 });
  }
  return runs;
}
