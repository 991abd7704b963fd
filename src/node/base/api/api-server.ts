/**
 * The server of the local API, which exchanges lines of JSON over a Unix socket of mode 0600. It parses
 * requests, enforces limits and sends answers. The methods are defined in api-methods.ts. A client that sends
 * invalid data loses its connection, and other clients are not affected.
 */

import { chmod, mkdir, rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { dirname } from 'node:path';
import { because, type ErrorInfo, hasReason, infoOf, withInfo } from '../../../errors/error-info.ts';
import { type FlowStream, pipeStreams } from '../../../mesh/flow.ts';
import { socketStream } from '../../../mesh/socket-stream.ts';
import type { Env } from '../../../runtime/env.ts';
import { checkRequestJson } from '../../../text/decode.ts';
import { input_limits } from '../../../text/input-limits.ts';
import type { ApiError } from './api-data.ts';
import { JsonWriter, max_unread_bytes } from './json-writer.ts';
import { piece_bytes } from './paced.ts';
import {
  Overloaded,
  type Pace,
  type RequestCaller,
  RequestScheduler,
  type ScheduledRequest,
} from './request-scheduler.ts';

/** The maximum size of one request line. */
const max_line_bytes = input_limits.request;
const too_long = `the request is too long: the limit is ${max_line_bytes} bytes`;
const max_connections = 512;
const max_calls_per_connection = 64;
/** The longest path that Linux accepts for a Unix socket. */
const max_socket_path_bytes = 107;

export class ApiFailure extends Error {
  readonly code: ApiError['code'];
  /** A command that the user could try next, or an empty string. */
  readonly next: string;
  constructor(code: ApiError['code'], message: string, next = '', info?: ErrorInfo) {
    super(message);
    this.name = 'ApiFailure';
    this.code = code;
    this.next = next;
    withInfo(this, info);
  }
}

export interface ApiContext {
  readonly signal: AbortSignal;
  /** Long-running methods call this in their loops, so that other work can run (request-scheduler.ts). */
  readonly pace: Pace;
  /** A key that is the same for all calls from one token, user, anonymous address or socket connection. */
  readonly caller?: string;
  event(event: unknown): void;
  /** Connects the client to this raw stream after the result has been sent. */
  upgrade(stream: FlowStream): void;
}

export type ApiHandler = (params: Record<string, unknown>, ctx: ApiContext) => Promise<unknown>;

export interface ApiServer {
  close(): Promise<void>;
}

/** Converts any thrown value to the error that is sent to the client. */
export function toApiError(error: unknown): ApiError {
  const described = describeError(error);
  const is_implied = described.code === 'no-quorum' && hasReason(error, 'other');
  return { ...described, ...(is_implied ? because('no-quorum') : infoOf(error)) };
}

function describeError(error: unknown): ApiError {
  if (error instanceof ApiFailure) return { code: error.code, message: error.message, next: error.next };
  if (!(error instanceof Error)) return { code: 'internal', message: String(error), next: '' };
  const { code, message } = error as Error & { code?: string };
  switch (code) {
    case 'no-quorum':
    case 'not-leader':
      return {
        code: 'no-quorum',
        message,
        next: 'skein status to see which nodes are unreachable; list commands with --stale show local data without a quorum',
      };
    case 'unknown-outcome':
    case 'lost':
      return { code: 'unknown-outcome', message, next: 'skein job list' };
    case 'not-found':
      return { code: 'not-found', message, next: '' };
    case 'exists':
      return { code: 'exists', message, next: '' };
    case 'invalid':
      return { code: 'invalid', message, next: '' };
    case 'denied':
    case 'in-use':
    case 'over-quota':
    case 'stale':
    case 'full':
    case 'busy':
    case 'config-refused':
      return { code: 'refused', message, next: '' };
    case 'no-cluster':
      return { code: 'no-cluster', message, next: 'skein cluster init' };
    case 'timeout':
      return { code: 'timeout', message, next: 'skein status' };
    case 'unreachable':
    case 'broken':
    case 'closed':
      return { code: 'unavailable', message, next: 'skein status' };
    default:
      return { code: 'internal', message, next: '' };
  }
}

interface Request {
  readonly id: number | string;
  readonly method: string;
  readonly params: Record<string, unknown>;
}

function parseRequest(line: string): Request {
  checkRequestJson(line);
  const value: unknown = JSON.parse(line);
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new Error('expected a JSON object');
  const { id, method, params } = value as Record<string, unknown>;
  if (typeof id !== 'number' && typeof id !== 'string') throw new Error('"id" must be a number or a string');
  if (typeof method !== 'string') throw new Error('"method" must be a string');
  if (params !== undefined && (typeof params !== 'object' || params === null || Array.isArray(params))) {
    throw new Error('"params" must be an object');
  }
  return { id, method, params: (params ?? {}) as Record<string, unknown> };
}

/** Serves one connection until it closes or is upgraded to a raw stream. */
function serveConnection(
  socket: Socket,
  methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'>,
  env: Pick<Env, 'after' | 'log'>,
  notice: () => string,
  open: (signal: AbortSignal) => ScheduledRequest,
): void {
  const calls = new Map<number | string, AbortController>();
  /**
   * The data after the last complete line. It is kept as bytes, because a UTF-8 character may be split
   * between two reads.
   */
  let rest: Buffer = Buffer.alloc(0);
  const closed = new AbortController();
  let is_waiting = false;
  let mode: 'lines' | 'raw' | 'closing' = 'lines';

  const writer = new JsonWriter(socket, env);
  const send = (value: unknown) => {
    if (mode !== 'raw') writer.send(value);
  };
  const refuse = (id: number | string | null, message: string, info: ErrorInfo = because('other')) =>
    send({ id, error: { code: 'invalid', message, next: '', ...info } satisfies ApiError });

  /** Sends an error and closes the connection. Pending output is still sent, but further input is ignored. */
  function hangUp(message: string): void {
    refuse(null, message);
    mode = 'closing';
    rest = Buffer.alloc(0);
    socket.destroySoon();
  }

  async function serve(request: Request): Promise<void> {
    const handler = methods.get(request.method);
    if (!handler)
      return refuse(
        request.id,
        `unknown method ${JSON.stringify(request.method.slice(0, 64))}`,
        because('unknown-method'),
      );
    if (calls.has(request.id)) return refuse(request.id, `id ${JSON.stringify(request.id)} is in use`);
    if (calls.size >= max_calls_per_connection)
      return refuse(request.id, `more than ${max_calls_per_connection} calls at a time`);
    const abort = new AbortController();
    calls.set(request.id, abort);
    let stream: FlowStream | null = null;
    let scheduled: ScheduledRequest | null = null;
    try {
      scheduled = open(abort.signal);
      // Many methods wait for a job or for events. The limits on connections and calls already bound their
      // number.
      scheduled.mayIdle();
      const { pace, caller } = scheduled;
      const first_slice = pace();
      if (scheduled.is_queued) void takeLinesAfter(first_slice);
      await first_slice;
      const result = await handler(request.params, {
        signal: abort.signal,
        pace,
        caller,
        event: (event) => send({ id: request.id, event }),
        upgrade: (upgrade) => {
          stream = upgrade;
        },
      });
      const note = notice();
      const answer = { id: request.id, result: result ?? null, ...(note === '' ? {} : { notice: note }) };
      if (stream) send(answer);
      else if (mode !== 'raw') await writer.sendPaced(answer, pace);
      if (stream) join(stream);
      stream = null;
    } catch (error) {
      if (abort.signal.aborted || socket.destroyed) return;
      const api_error = toApiError(error);
      if (api_error.code === 'internal') {
        env.log('warn', 'API call failed', {
          method: request.method,
          error: error instanceof Error ? error.stack : String(error),
        });
      }
      send({ id: request.id, error: api_error });
    } finally {
      // If the handler provided a stream that was not connected to the client, nothing else would close it.
      (stream as FlowStream | null)?.close();
      scheduled?.close();
      calls.delete(request.id);
    }
  }

  function join(stream: FlowStream): void {
    if (socket.destroyed || mode !== 'lines') {
      stream.close();
      return;
    }
    mode = 'raw';
    const early = rest;
    rest = Buffer.alloc(0);
    if (early.length > 0) stream.write(early);
    const client = socketStream(socket, max_unread_bytes);
    // End the socket instead of destroying it, so that the stream's remaining output still reaches the
    // client.
    pipeStreams({ ...client, close: () => socket.end() }, stream);
  }

  /**
   * Leaves further lines unparsed while a call waits for a slot. A connection thus takes one place in the
   * scheduler's queue, however many calls it sends.
   */
  async function takeLinesAfter(first_slice: Promise<void>): Promise<void> {
    is_waiting = true;
    await Promise.allSettled([first_slice]);
    endWait(false);
  }

  /** Leaves a long line unparsed until the scheduler grants a time slice for it. */
  async function takeLinesInSlice(): Promise<void> {
    is_waiting = true;
    let scheduled: ScheduledRequest | null = null;
    try {
      scheduled = open(closed.signal);
      await scheduled.pace();
    } catch (error) {
      // If the scheduler is full, the request is still parsed, because its refusal needs its ID.
      if (!(error instanceof Overloaded)) return;
    } finally {
      scheduled?.close();
    }
    endWait(true);
  }

  function endWait(in_slice: boolean): void {
    if (closed.signal.aborted) return;
    is_waiting = false;
    takeLines(in_slice);
    if (!is_waiting) socket.resume();
  }

  function takeLines(in_slice: boolean): void {
    for (let end = rest.indexOf(10); end >= 0 && mode === 'lines'; end = rest.indexOf(10)) {
      if (end > max_line_bytes) break;
      if (end > piece_bytes && !in_slice) {
        void takeLinesInSlice();
        return;
      }
      const line = rest.toString('utf8', 0, end);
      rest = rest.subarray(end + 1);
      if (line.trim() === '') continue;
      try {
        void serve(parseRequest(line));
      } catch (error) {
        hangUp(`invalid request: ${(error as Error).message}`);
      }
      if (is_waiting) return;
    }
    if (mode === 'lines' && rest.length > max_line_bytes) hangUp(too_long);
  }

  socket.on('data', (bytes: Buffer) => {
    if (mode !== 'lines') return;
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    // A waiting connection is read for as long as possible, because only reading shows that it was closed.
    if (!is_waiting) takeLines(false);
    else if (rest.length > max_line_bytes) socket.pause();
  });
  socket.on('close', () => {
    closed.abort();
    for (const abort of calls.values()) abort.abort();
  });
  socket.on('error', (error) => env.log('debug', 'API connection error', { error: error.message }));
}

/**
 * Listens at `path`, and replaces a socket file that an earlier agent left behind. Rejects if the path is too
 * long for a socket.
 */
export async function startApiServer(
  path: string,
  methods: Pick<ReadonlyMap<string, ApiHandler>, 'get'>,
  env: Pick<Env, 'after' | 'log' | 'now_ms'>,
  /** Returns a notice for the user that is attached to every result, or an empty string. */
  notice: () => string = () => '',
  requests: RequestScheduler = new RequestScheduler(env, setImmediate),
): Promise<ApiServer> {
  if (Buffer.byteLength(path) > max_socket_path_bytes) {
    throw new Error(
      `the path of the API socket is too long (${Buffer.byteLength(path)} bytes, the limit is ${max_socket_path_bytes}): ${path}`,
    );
  }
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await rm(path, { force: true });
  const sockets = new Set<Socket>();
  let connections = 0;
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
    connections += 1;
    // Only root can connect. Each connection counts as a separate caller, so that a busy script does not
    // delay an interactive command.
    const caller: RequestCaller = { key: `socket ${connections}`, is_admin: true };
    serveConnection(socket, methods, env, notice, (signal) => requests.open(caller, signal));
  });
  server.maxConnections = max_connections;
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(path, resolve);
  });
  // A later error, such as running out of file descriptors, must affect only one connection and not crash the
  // agent.
  server.on('error', (error) => env.log('error', 'API socket error', { error: error.message }));
  await chmod(path, 0o600);
  return {
    async close() {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}
