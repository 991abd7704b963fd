/**
 * An NBD client for a QEMU on this host, with many requests in flight and with block status. Data is received directly
 * into the caller's buffers. It has no time limits, because the agent kills a transfer that stalls.
 */

import { connect, type Socket } from 'node:net';
import { getSystemErrorMessage } from 'node:util';
import type { Extent } from './cluster-map.ts';

export interface NbdExport {
  readonly socket: string;
  readonly name: string;
}

export interface StatusExtent extends Extent {
  readonly flags: number;
}

const options = { export_name: 1, structured_reply: 8, set_meta_context: 10 } as const;
const option_replies = { ack: 1, meta_context: 4 } as const;
const commands = { read: 0, write: 1, flush: 3, write_zeroes: 6, block_status: 7 } as const;
const chunk_types = { none: 0, data: 1, hole: 2, block_status: 5 } as const;
const fixed_newstyle_without_zeroes = 3;
const request_magic = 0x2560_9513;
const simple_reply_magic = 0x6744_6698;
const last_chunk_flag = 1;

interface Request {
  readonly offset: number;
  readonly into: Buffer | undefined;
  readonly status: StatusExtent[];
  received: number;
  error?: string;
  settle(error?: Error): void;
}

/** Yields the buffer that the next bytes from the server must fill. */
type Receiver<T = void> = Generator<Buffer, T, void>;

function* receive(length: number): Receiver<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  if (length > 0) yield bytes;
  return bytes;
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

const withLength = (bytes: Buffer): Buffer => Buffer.concat([uint32(bytes.length), bytes]);

export class NbdConnection {
  size_bytes = 0;
  readonly #socket: Socket;
  readonly #requests = new Map<number, Request>();
  #last_handle = 0;
  #failure: Error | undefined;

  /** @param context the one that {@link status} reports, such as `base:allocation` */
  static open(source: NbdExport, context: string | null): Promise<NbdConnection> {
    return new Promise((resolve, reject) => {
      const connection: NbdConnection = new NbdConnection(source, context, () => resolve(connection), reject);
    });
  }

  private constructor(
    source: NbdExport,
    context: string | null,
    ready: () => void,
    failed: (e: Error) => void,
  ) {
    const session = this.#session(source.name, context, ready);
    let wanted = session.next().value as Buffer;
    const callback = (length: number): boolean => {
      try {
        wanted = length < wanted.length ? wanted.subarray(length) : (session.next().value as Buffer);
      } catch (error) {
        this.#socket.destroy(error as Error);
      }
      return true;
    };
    const fail = (why: string): void => {
      this.#failure ??= new Error(`the connection to the disk failed: ${why}`);
      failed(this.#failure);
      for (const request of this.#requests.values()) request.settle(this.#failure);
    };
    this.#socket = connect({ path: source.socket, onread: { buffer: () => wanted, callback } })
      .on('error', (error) => fail(error.message))
      .on('close', () => fail('QEMU closed it'));
  }

  #sendOption(option: number, ...data: readonly Buffer[]): void {
    this.#socket.write(
      Buffer.concat([Buffer.from('IHAVEOPT'), uint32(option), withLength(Buffer.concat(data))]),
    );
  }

  /** Returns the type of the reply. */
  *#optionReply(): Receiver<number> {
    const head = yield* receive(20);
    yield* receive(head.readUInt32BE(16));
    return head.readUInt32BE(12);
  }

  *#session(name: string, context: string | null, ready: () => void): Receiver {
    yield* receive(18);
    this.#socket.write(uint32(fixed_newstyle_without_zeroes));
    this.#sendOption(options.structured_reply);
    if ((yield* this.#optionReply()) !== option_replies.ack) throw new Error('it has no structured replies');
    if (context !== null) {
      const query = [withLength(Buffer.from(name)), uint32(1), withLength(Buffer.from(context))];
      this.#sendOption(options.set_meta_context, ...query);
      if ((yield* this.#optionReply()) !== option_replies.meta_context)
        throw new Error(`it has no ${context}`);
      yield* this.#optionReply();
    }
    this.#sendOption(options.export_name, Buffer.from(name));
    this.size_bytes = Number((yield* receive(10)).readBigUInt64BE(0));
    ready();
    for (;;) yield* this.#reply();
  }

  *#reply(): Receiver {
    const head = yield* receive(16);
    const request = this.#requests.get(Number(head.readBigUInt64BE(8)));
    if (request === undefined) throw new Error('QEMU answered an unknown request');
    if (head.readUInt32BE(0) === simple_reply_magic) {
      const errno = head.readUInt32BE(4);
      if (errno !== 0) request.error = getSystemErrorMessage(-errno);
    } else {
      yield* this.#chunk(request, head.readUInt16BE(6), (yield* receive(4)).readUInt32BE(0));
      if ((head.readUInt16BE(4) & last_chunk_flag) === 0) return;
    }
    if (request.received !== (request.into?.length ?? 0)) request.error ??= 'the answer is incomplete';
    const { error, offset } = request;
    request.settle(
      error === undefined ? undefined : new Error(`the disk failed at offset ${offset}: ${error}`),
    );
  }

  *#chunk(request: Request, type: number, length: number): Receiver {
    if (type === chunk_types.data || type === chunk_types.hole) {
      const start = Number((yield* receive(8)).readBigUInt64BE(0)) - request.offset;
      const size = type === chunk_types.data ? length - 8 : (yield* receive(4)).readUInt32BE(0);
      const part = request.into?.subarray(start, start + size);
      if (start < 0 || part?.length !== size) throw new Error('QEMU sent data that was not asked for');
      if (type === chunk_types.data) yield part;
      else part.fill(0);
      request.received += size;
      return;
    }
    const payload = yield* receive(length);
    if (type === chunk_types.block_status) {
      for (let at = 4, offset = request.offset; at < length; offset += payload.readUInt32BE(at), at += 8)
        request.status.push({
          offset,
          length: payload.readUInt32BE(at),
          flags: payload.readUInt32BE(at + 4),
        });
    } else if (type !== chunk_types.none) request.error = getSystemErrorMessage(-payload.readUInt32BE(0));
  }

  #request(command: number, { offset, length }: Extent, data?: Buffer): Promise<readonly StatusExtent[]> {
    return new Promise((resolve, reject) => {
      if (this.#failure) return reject(this.#failure);
      const handle = ++this.#last_handle;
      const status: StatusExtent[] = [];
      const settle = (error?: Error): void => {
        this.#requests.delete(handle);
        if (error) reject(error);
        else resolve(status);
      };
      const into = command === commands.read ? data : undefined;
      this.#requests.set(handle, { offset, into, status, received: 0, settle });
      const head = Buffer.alloc(28);
      head.writeUInt32BE(request_magic, 0);
      head.writeUInt16BE(command, 6);
      head.writeBigUInt64BE(BigInt(handle), 8);
      head.writeBigUInt64BE(BigInt(offset), 16);
      head.writeUInt32BE(length, 24);
      this.#socket.write(head);
      if (command === commands.write) this.#socket.write(data!);
    });
  }

  async read(into: Buffer, offset: number): Promise<void> {
    await this.#request(commands.read, { offset, length: into.length }, into);
  }

  /** The bytes must not change until this resolves. */
  async write(bytes: Buffer, offset: number): Promise<void> {
    await this.#request(commands.write, { offset, length: bytes.length }, bytes);
  }

  async writeZeroes(extent: Extent): Promise<void> {
    await this.#request(commands.write_zeroes, extent);
  }

  async flush(): Promise<void> {
    await this.#request(commands.flush, { offset: 0, length: 0 });
  }

  /** Describes the beginning of the extent, and possibly not all of it. */
  status(extent: Extent): Promise<readonly StatusExtent[]> {
    return this.#request(commands.block_status, extent);
  }

  close(): void {
    this.#socket.destroy();
  }
}
