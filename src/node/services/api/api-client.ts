/**
 * The client for the agent's API on its Unix socket (api-types.ts). The CLI, the lab and tests use it. It
 * depends on little more than node:net, because its load time is part of every command. If a request may have
 * reached the agent but got no answer, the call fails with `unknown-outcome`.
 */

import { connect, type Socket } from 'node:net';
import { because, type ErrorInfo, withInfo } from '../../../errors/error-info.ts';
import { receivedInfo } from '../../../errors/received.ts';
import type { ByteStream } from '../../../mesh/mesh-types.ts';
import { checkRequestJson, checkSize } from '../../../text/decode.ts';
import { input_limits } from '../../../text/input-limits.ts';
import type { ApiError } from '../../base/api/api-data.ts';
import type { ApiMethods } from './api-types.ts';

/**
 * The longest line that an agent may send. A longer line closes the connection, so that it cannot exhaust the
 * memory.
 */
const max_line_bytes = 256 * 1024 * 1024;

/**
 * An error that the API has returned, or a failure of the connection to it (`unavailable`, `timeout`,
 * `unknown-outcome`).
 */
export class ApiCallError extends Error {
  readonly code: ApiError['code'];
  readonly next: string;
  constructor(code: ApiError['code'], message: string, next: string, info?: ErrorInfo) {
    super(message);
    this.name = 'ApiCallError';
    this.code = code;
    this.next = next;
    withInfo(this, info);
  }
}

/** Converts the error in an agent's answer. */
export const callErrorOf = (error: ApiError): ApiCallError =>
  new ApiCallError(error.code, error.message, error.next ?? '', receivedInfo(error, error.message));

export interface CallOptions {
  /**
   * How long to wait for the final answer. The default is 60,000. Null means no timeout, which is meant for
   * streams.
   */
  readonly timeout_ms?: number | null;
  /** Receives the events that a streaming method sends before its result. */
  readonly onEvent?: (event: unknown) => void;
}

export interface ConsoleStream extends ByteStream {
  /**
   * Returns why the stream has closed, or null if the guest closed it. With the code `unavailable`, another
   * node may be able to serve the console.
   */
  failure?(): ApiCallError | null;
}

export interface ApiClient {
  /** Calls a method. Rejects with {@link ApiCallError}. Calls may overlap. */
  call<M extends keyof ApiMethods>(
    method: M,
    params: ApiMethods[M]['params'],
    options?: CallOptions,
  ): Promise<ApiMethods[M]['result']>;
  /** Attaches to a guest's console: afterwards the connection is the byte stream and takes no more calls. */
  attachConsole(
    instance: string,
    timeout_ms: number,
  ): Promise<{ readonly result: ApiMethods['instance.console']['result']; readonly stream: ConsoleStream }>;
  /** Returns the notice that the agent attached to its last answer, or '' if there was none. */
  notice?(): string;
  /** Closes the connection. Pending calls fail with `unknown-outcome`. */
  close(): void;
}

interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
  readonly onEvent: ((event: unknown) => void) | undefined;
  readonly timer: NodeJS.Timeout | null;
  readonly raw: boolean;
}

export interface Line {
  readonly id?: number;
  readonly result?: unknown;
  readonly error?: ApiError;
  readonly event?: unknown;
  readonly notice?: string;
}

const agent_hint = 'skein lab status, or on an installed host: systemctl status skeind';

/** Connects to an agent. Rejects with `unavailable` naming the socket. */
export function connectApi(socket_path: string, timeout_ms = 5_000): Promise<ApiClient> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path: socket_path });
    const fail = (why: string, hint = agent_hint, info?: ErrorInfo): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(
        new ApiCallError('unavailable', `cannot connect to the agent at ${socket_path}: ${why}`, hint, info),
      );
    };
    const timer = setTimeout(() => fail(`timed out after ${timeout_ms / 1000} s`), timeout_ms);
    const onError = ({ code, message }: NodeJS.ErrnoException): void =>
      code === 'EACCES'
        ? fail('permission denied', 'the same command as root', because('agent-socket-denied'))
        : fail(code ?? message);
    socket.once('error', onError);
    socket.once('connect', () => {
      clearTimeout(timer);
      socket.removeListener('error', onError);
      resolve(createClient(socket, socket_path));
    });
  });
}

function createClient(socket: Socket, socket_path: string): ApiClient {
  const pending = new Map<number, Pending>();
  const decoder = new LineDecoder();
  let next_id = 1;
  let notice = '';
  let ended: string | null = null;
  let raw: RawStream | null = null;

  const settle = (id: number): Pending | undefined => {
    const call = pending.get(id);
    pending.delete(id);
    if (call?.timer) clearTimeout(call.timer);
    return call;
  };

  const end = (why: string): void => {
    if (ended !== null) return;
    ended = why;
    raw?.finish();
    for (const id of [...pending.keys()]) {
      const text = `the connection to the agent at ${socket_path} closed before the agent answered (${why})`;
      settle(id)?.reject(new ApiCallError('unknown-outcome', text, 'the same command again'));
    }
    socket.destroy();
  };

  const onLine = (text: string): void => {
    let line: Line;
    try {
      line = JSON.parse(text) as Line;
    } catch {
      end(`not JSON: ${text.slice(0, 60)}`);
      return;
    }
    const call = pending.get(line.id ?? 0);
    // Ignore an answer that arrives after its call has timed out.
    if (!call) return;
    if ('event' in line) {
      call.onEvent?.(line.event);
      return;
    }
    settle(line.id ?? 0);
    notice = line.notice ?? '';
    if (line.error) {
      call.reject(callErrorOf(line.error));
      return;
    }
    if (call.raw && isAttached(line.result)) {
      raw = new RawStream(socket);
      raw.push(decoder.rest());
      call.resolve({ result: line.result, stream: raw });
      return;
    }
    call.resolve(call.raw ? { result: line.result, stream: null } : line.result);
  };

  socket.on('data', (chunk: Buffer) => {
    if (raw) {
      raw.push(chunk);
      return;
    }
    if (!decoder.push(chunk)) {
      end(`a line longer than ${max_line_bytes} bytes`);
      return;
    }
    for (let line = decoder.next(); line !== null && ended === null; line = decoder.next()) {
      onLine(line);
      if (raw) return;
    }
  });
  socket.on('error', (error: NodeJS.ErrnoException) => end(error.code ?? error.message));
  socket.on('close', () => end('closed'));

  const send = (method: string, params: unknown, options: CallOptions, is_raw: boolean): Promise<unknown> =>
    new Promise((resolve, reject) => {
      if (ended !== null || raw !== null) {
        reject(new ApiCallError('unavailable', `the connection to ${socket_path} is closed`, agent_hint));
        return;
      }
      const id = next_id++;
      const line = JSON.stringify({ id, method, params });
      // Check the limits here. The agent would close the connection in the middle of an oversized request,
      // which looks like a temporary fault.
      try {
        checkSize(Buffer.byteLength(line), input_limits.request);
        checkRequestJson(line);
      } catch (error) {
        const text = `the request was not sent: ${(error as Error).message}`;
        reject(new ApiCallError('invalid', text, 'split it into several smaller commands'));
        return;
      }
      const timeout_ms = options.timeout_ms === undefined ? 60_000 : options.timeout_ms;
      const timer =
        timeout_ms === null
          ? null
          : setTimeout(() => {
              const text = `the agent at ${socket_path} did not answer within ${timeout_ms / 1000} s (request: ${method})`;
              settle(id)?.reject(new ApiCallError('timeout', text, 'skein status'));
            }, timeout_ms);
      pending.set(id, { resolve, reject, onEvent: options.onEvent, timer, raw: is_raw });
      socket.write(`${line}\n`);
    });

  return {
    call: <M extends keyof ApiMethods>(
      method: M,
      params: ApiMethods[M]['params'],
      options: CallOptions = {},
    ) => send(method, params, options, false) as Promise<ApiMethods[M]['result']>,
    attachConsole: async (instance, timeout_ms) => {
      const answer = await send('instance.console', { instance, attach: true }, { timeout_ms }, true);
      const { result, stream } = answer as {
        result: ApiMethods['instance.console']['result'];
        stream: ByteStream | null;
      };
      if (!stream) {
        throw new ApiCallError(
          'refused',
          result.message || `${instance} has no console`,
          'skein instance info',
        );
      }
      return { result, stream };
    },
    notice: () => notice,
    close: () => end('closed by the client'),
  };
}

/** A guest without a console is answered too, with kind `none`; then nothing is attached. */
function isAttached(result: unknown): boolean {
  return typeof result === 'object' && result !== null && (result as { kind?: unknown }).kind !== 'none';
}

const newline = Buffer.from('\n');

/** Splits a byte stream into lines without ever copying what it has already seen. */
export class LineDecoder {
  private chunks: Buffer[] = [];
  private bytes = 0;
  private lines: Buffer[] = [];

  /** Adds received bytes. Returns false if the incomplete line has become too long. */
  push(chunk: Buffer): boolean {
    let start = 0;
    for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, start)) {
      this.chunks.push(chunk.subarray(start, at));
      this.lines.push(Buffer.concat(this.chunks));
      this.chunks = [];
      this.bytes = 0;
      start = at + 1;
    }
    if (start < chunk.length) {
      this.chunks.push(chunk.subarray(start));
      this.bytes += chunk.length - start;
    }
    return this.bytes <= max_line_bytes;
  }

  next(): string | null {
    return this.lines.shift()?.toString('utf8') ?? null;
  }

  /** Returns and removes all bytes after the last line that `next` has returned. */
  rest(): Buffer {
    // After the switch to a console stream, the remaining lines are the guest's output. Restore their
    // newlines.
    const lines = this.lines.splice(0).flatMap((line) => [line, newline]);
    return Buffer.concat([...lines, ...this.chunks.splice(0)]);
  }
}

class RawStream implements ByteStream {
  private readonly socket: Socket;
  private data: ((bytes: Uint8Array) => void) | null = null;
  private closed: (() => void) | null = null;
  private waiting: Buffer[] = [];
  private finished = false;

  constructor(socket: Socket) {
    this.socket = socket;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    if (this.data) this.data(chunk);
    else this.waiting.push(chunk);
  }

  finish(): void {
    if (this.finished) return;
    this.finished = true;
    this.closed?.();
  }

  write(bytes: Uint8Array): void {
    if (!this.finished) this.socket.write(bytes);
  }

  onData(handler: (bytes: Uint8Array) => void): void {
    this.data = handler;
    for (const chunk of this.waiting.splice(0)) handler(chunk);
  }

  onClose(handler: () => void): void {
    this.closed = handler;
    if (this.finished) handler();
  }

  close(): void {
    this.socket.end();
    this.finish();
  }
}
