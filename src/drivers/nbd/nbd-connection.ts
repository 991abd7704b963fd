/** The NBD client for a QEMU on this host, with many requests in flight and with block status. */

import { connect, type Socket } from 'node:net';
import { constants } from 'node:os';
import { getSystemErrorMessage } from 'node:util';
import { because } from '../../errors/error-info.ts';
import { DriverError } from '../types.ts';

/** A range of the disk, in bytes. */
export interface Extent {
  readonly offset: number;
  readonly length: number;
}

export interface NbdExport {
  readonly socket: string;
  readonly name: string;
}

export interface NbdLimits {
  /** Aborting this signal closes the connection. */
  readonly signal?: AbortSignal | undefined;
  /**
   * The connection fails if a request is pending and QEMU sends no answer for this long. By default there is
   * no limit.
   */
  readonly timeout_ms?: number;
}

export interface NbdOptions extends NbdLimits {
  /** The NBD metadata context that {@link NbdConnection.status} reports, such as `base:allocation`. */
  readonly context?: string;
}

export interface StatusExtent extends Extent {
  readonly flags: number;
}

const options = { export_name: 1, structured_reply: 8, set_meta_context: 10 } as const;
const option_replies = { ack: 1, meta_context: 4 } as const;
const commands = { read: 0, write: 1, flush: 3, trim: 4, write_zeroes: 6, block_status: 7 } as const;
type Command = keyof typeof commands;
const chunk_types = { none: 0, data: 1, hole: 2, block_status: 5 } as const;
const fixed_newstyle_without_zeroes = 3;
const request_magic = 0x2560_9513;
const simple_reply_magic = 0x6744_6698;
const last_chunk_flag = 1;
const force_unit_access = 1;
const no_space = 28;
/** QEMU refuses to read or write more than 32 MiB in one request. */
const request_bytes = 16 << 20;
/**
 * The size of the receive buffer, which lets one system call receive several answers. The data is then
 * copied, because Node cannot receive into shared memory.
 */
const receive_bytes = 256 << 10;

interface Request {
  readonly command: Command;
  readonly offset: number;
  readonly into: Buffer | undefined;
  readonly status: StatusExtent[];
  received: number;
  errno?: number;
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

function problemOf({ command, offset, into, received, errno }: Request): DriverError | undefined {
  if (errno === undefined && received === (into?.length ?? 0)) return undefined;
  const why = errno === undefined ? 'the answer is incomplete' : getSystemErrorMessage(-errno);
  const code = errno === no_space ? 'no-space' : 'failed';
  const info = command === 'read' && errno === constants.errno.EIO ? because('read-error') : undefined;
  return new DriverError(code, `the disk failed at offset ${offset} (${command}): ${why}`, '', info);
}

async function inPieces(
  bytes: Uint8Array,
  send: (piece: Uint8Array, at: number) => Promise<unknown>,
): Promise<void> {
  for (let at = 0; at < bytes.length; at += request_bytes)
    await send(bytes.subarray(at, at + request_bytes), at);
}

export class NbdConnection {
  size_bytes = 0;
  readonly #socket: Socket;
  readonly #requests = new Map<number, Request>();
  readonly #silence: NodeJS.Timeout | undefined;
  #last_handle = 0;
  #is_ready = false;
  #failure: Error | undefined;

  static open(source: NbdExport, options: NbdOptions = {}): Promise<NbdConnection> {
    return new Promise((resolve, reject) => {
      options.signal?.throwIfAborted();
      const connection: NbdConnection = new NbdConnection(source, options, () => resolve(connection), reject);
    });
  }

  private constructor(
    source: NbdExport,
    { context, signal, timeout_ms }: NbdOptions,
    ready: () => void,
    failed: (e: Error) => void,
  ) {
    const session = this.#session(source.name, context ?? null, ready);
    let wanted = session.next().value as Buffer;
    const buffer = Buffer.allocUnsafeSlow(receive_bytes);
    const callback = (length: number): boolean => {
      try {
        for (let at = 0; at < length;) {
          const copied = buffer.copy(wanted, 0, at, length);
          at += copied;
          wanted = copied < wanted.length ? wanted.subarray(copied) : (session.next().value as Buffer);
        }
      } catch (error) {
        this.#socket.destroy(error as Error);
      }
      return true;
    };
    const cancel = (): void => void this.#socket.destroy(new Error('it was canceled'));
    const fail = (why: string): void => {
      clearTimeout(this.#silence);
      signal?.removeEventListener('abort', cancel);
      this.#failure ??= new DriverError('failed', `the connection to the disk failed: ${why}`);
      failed(this.#failure);
      for (const request of this.#requests.values()) request.settle(this.#failure);
    };
    this.#socket = connect({ path: source.socket, onread: { buffer, callback } })
      .on('error', (error) => fail(error.message))
      .on('close', () => fail('QEMU closed it'));
    signal?.addEventListener('abort', cancel);
    if (timeout_ms !== undefined)
      this.#silence = setTimeout(() => {
        if (this.#is_ready && this.#requests.size === 0) return;
        this.#socket.destroy(new Error(`QEMU did not answer within ${timeout_ms / 1000} s`));
      }, timeout_ms).unref();
  }

  get is_open(): boolean {
    return !this.#socket.destroyed;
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
    this.#is_ready = true;
    ready();
    for (;;) yield* this.#reply();
  }

  *#reply(): Receiver {
    const head = yield* receive(16);
    const request = this.#requests.get(Number(head.readBigUInt64BE(8)));
    if (request === undefined) throw new Error('QEMU answered an unknown request');
    if (head.readUInt32BE(0) === simple_reply_magic) {
      const errno = head.readUInt32BE(4);
      if (errno !== 0) request.errno = errno;
    } else {
      yield* this.#chunk(request, head.readUInt16BE(6), (yield* receive(4)).readUInt32BE(0));
      if ((head.readUInt16BE(4) & last_chunk_flag) === 0) return;
    }
    this.#silence?.refresh();
    request.settle(problemOf(request));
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
    } else if (type !== chunk_types.none) request.errno = payload.readUInt32BE(0);
  }

  /** Sends the requests that are made together in one system call. */
  #gatherWrites(): void {
    if (this.#socket.writableCorked > 0) return;
    this.#socket.cork();
    queueMicrotask(() => this.#socket.uncork());
  }

  #request(
    command: Command,
    { offset, length }: Extent,
    data?: Uint8Array,
    flags = 0,
  ): Promise<readonly StatusExtent[]> {
    return new Promise((resolve, reject) => {
      if (this.#failure) return reject(this.#failure);
      const handle = ++this.#last_handle;
      const status: StatusExtent[] = [];
      const settle = (error?: Error): void => {
        this.#requests.delete(handle);
        if (error) reject(error);
        else resolve(status);
      };
      const into = command === 'read' ? (data as Buffer) : undefined;
      if (this.#requests.size === 0) this.#silence?.refresh();
      this.#requests.set(handle, { command, offset, into, status, received: 0, settle });
      const head = Buffer.alloc(28);
      head.writeUInt32BE(request_magic, 0);
      head.writeUInt16BE(flags, 4);
      head.writeUInt16BE(commands[command], 6);
      head.writeBigUInt64BE(BigInt(handle), 8);
      head.writeBigUInt64BE(BigInt(offset), 16);
      head.writeUInt32BE(length, 24);
      this.#gatherWrites();
      this.#socket.write(head);
      if (command === 'write') this.#socket.write(data!);
    });
  }

  read(into: Buffer, offset: number): Promise<void> {
    return inPieces(into, (piece, at) =>
      this.#request('read', { offset: offset + at, length: piece.length }, piece),
    );
  }

  /** The bytes must not change until this resolves. Unless they are `durable`, they need a {@link flush}. */
  write(bytes: Uint8Array, offset: number, { durable = false } = {}): Promise<void> {
    const flags = durable ? force_unit_access : 0;
    return inPieces(bytes, (piece, at) =>
      this.#request('write', { offset: offset + at, length: piece.length }, piece, flags),
    );
  }

  async writeZeroes(extent: Extent): Promise<void> {
    await this.#request('write_zeroes', extent);
  }

  async trim(extent: Extent): Promise<void> {
    await this.#request('trim', extent);
  }

  async flush(): Promise<void> {
    await this.#request('flush', { offset: 0, length: 0 });
  }

  /**
   * Returns the block status from the start of the extent. The answer may cover only a part of the extent.
   */
  status(extent: Extent): Promise<readonly StatusExtent[]> {
    return this.#request('block_status', extent);
  }

  close(): void {
    this.#socket.destroy();
  }
}
