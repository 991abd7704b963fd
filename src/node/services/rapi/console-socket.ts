/**
 * Serves the serial and graphical consoles as WebSockets. A browser cannot see the status of a failed
 * handshake. Refusals are therefore sent as a close code with a reason, except for that of a foreign `Origin`
 * (docs/reference/remote-api.md).
 */

import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { type FlowStream, pipeStreams } from '../../../mesh/flow.ts';
import type { Env } from '../../../runtime/env.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { type WatchDeps, watchAccess } from '../access/watch-access.ts';
import type { ConsoleKind } from '../api/methods/console-methods.ts';
import { type AuthorizeDeps, authorize, type Client } from './authorize.ts';
import { refuseForeignOrigin } from './browser-guards.ts';
import { toHttpError } from './cluster-api.ts';
import { type AuditDeps, RequestAudit } from './request-audit.ts';
import { mayUseConsole, needConsole, operates } from './routes/console-routes.ts';

export interface ConsoleDeps extends AuthorizeDeps, AuditDeps, WatchDeps {
  readonly env: Pick<Env, 'after' | 'log' | 'wall_s'>;
  /** Connects to a guest's console. If it is undefined, the server offers no consoles. */
  openConsole?(uuid: string, kind: ConsoleKind): Promise<FlowStream>;
}

export const close_codes = {
  going_away: 1001,
  /** The guest migrated, restarted or stopped, or the link to its node broke. */
  ended: 4000,
  not_running: 4001,
  no_such_console: 4409,
  try_again: 4503,
} as const;

const path_pattern = /^\/skein\/v1\/instances\/([\w._-]+)\/console\/(serial|vnc)(?:\?|$)/;
const max_consoles = 128;
/**
 * The limit on the consoles that the members of one project (tenant) may have open, so that they cannot use
 * up all consoles.
 */
const max_consoles_of_project = 32;
const max_frame_bytes = 64 * 1024;
/** The guest's output is paused while this much is waiting to be sent to the browser. */
const high_water_bytes = 256 * 1024;
const max_unsent_bytes = 8 * 1024 * 1024;
const max_missed_pings = 2;
const max_reason_bytes = 123;

class Refusal extends Error {
  readonly close_code: number;
  constructor(close_code: number, reason: string) {
    super(reason);
    this.close_code = close_code;
  }
}

function closeFor(socket: WebSocket, error: unknown): void {
  const { status, message } = toHttpError(error);
  const [code, reason] =
    error instanceof Refusal
      ? [error.close_code, error.message]
      : [[401, 403, 404].includes(status) ? 4000 + status : close_codes.try_again, message];
  const bytes = new Uint8Array(max_reason_bytes);
  // `encodeInto` truncates the reason to the limit without splitting a character.
  const { written } = new TextEncoder().encodeInto(reason, bytes);
  socket.close(code, Buffer.from(bytes.subarray(0, written)));
  // Resume the socket, because a paused one would not read the client's reply to the close frame.
  socket.resume();
}

function asStream(socket: WebSocket): FlowStream {
  let drained: (() => void) | undefined;
  return {
    write(bytes) {
      socket.send(bytes, () => {
        if (socket.bufferedAmount < high_water_bytes) drained?.();
      });
      if (socket.bufferedAmount > max_unsent_bytes) socket.terminate();
      return socket.bufferedAmount < high_water_bytes;
    },
    onData(handler) {
      socket.on('message', (bytes: Buffer) => {
        if (socket.readyState === socket.OPEN) handler(bytes);
      });
    },
    onDrain(handler) {
      drained = handler;
    },
    onClose: (handler) => void socket.once('close', handler),
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    close: () => closeFor(socket, new Refusal(close_codes.ended, 'The connection to the guest has ended.')),
  };
}

interface Opened {
  /** Set if the caller may open the console only through a role in this project. */
  readonly project: string | undefined;
  readonly client: Pick<Client, 'recheck'>;
  readonly stream: FlowStream;
  admit(): Promise<unknown>;
}

async function open(
  deps: ConsoleDeps,
  request: IncomingMessage,
  signal: AbortSignal,
  audit: RequestAudit,
): Promise<Opened> {
  const [, instance = '', word] = path_pattern.exec(request.url ?? '') ?? [];
  const kind = word as ConsoleKind;
  audit.route = { method: 'GET', path: '', opens_console: kind };
  audit.objects = [instance];
  const admit = () => authorize(deps, { access: 'write' }, request);
  const client = await admit();
  audit.admitted(client);
  const { name, uuid, running, missing } = await client.cluster.call(
    'instance.consoles',
    { instance },
    signal,
  );
  audit.objects = [name];
  function recheck(): void {
    client.recheck();
    if (!operates(client.caller, deps.sessions, uuid)) needConsole(client.caller, name);
  }
  recheck();
  const reason = missing[kind];
  if (reason !== null)
    throw new Refusal(running ? close_codes.no_such_console : close_codes.not_running, reason);
  if (!deps.openConsole) throw new HttpError(404, 'Not Found');
  const stream = await deps.openConsole(uuid, kind);
  const address = request.socket.remoteAddress;
  deps.env.log('info', 'console opened through the remote API', {
    user: client.name,
    instance: name,
    kind,
    address,
  });
  void audit.succeeded(null);
  const project = mayUseConsole(client.caller, name)
    ? undefined
    : deps.sessions?.deps.state.get('instances', uuid)?.project;
  return { project, client: { recheck }, stream, admit };
}

function relay(deps: ConsoleDeps, socket: WebSocket, { client, stream, admit }: Opened): void {
  let missed = 0;
  socket.on('pong', () => {
    missed = 0;
  });
  function beat(): void {
    if (missed++ < max_missed_pings) socket.ping();
    else socket.terminate();
  }
  function onLost(error: unknown): void {
    closeFor(socket, error);
    stream.close();
  }
  socket.once('close', watchAccess(deps, { client, admit, beat, onLost }));
  pipeStreams(asStream(socket), stream);
}

export interface ConsoleSockets {
  /** Takes over a request for which {@link wantsConsole} is true. */
  upgrade(request: IncomingMessage, connection: Duplex, head: Buffer): void;
  close(): void;
}

export function wantsConsole({ url = '', headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === 'websocket' && path_pattern.test(url);
}

export function serveConsoleSockets(deps: ConsoleDeps): ConsoleSockets {
  const server = new WebSocketServer({
    noServer: true,
    maxPayload: max_frame_bytes,
    handleProtocols: (offered) => offered.has('binary') && 'binary',
  });
  const connections = new Set<Duplex>();
  const projects = new WeakMap<Duplex, string>();

  function countFor(project: string, connection: Duplex): void {
    if ([...connections].filter((each) => projects.get(each) === project).length >= max_consoles_of_project)
      throw new Refusal(
        close_codes.try_again,
        `The project already has ${max_consoles_of_project} open consoles on this node.`,
      );
    projects.set(connection, project);
  }

  async function upgrade(request: IncomingMessage, connection: Duplex, head: Buffer): Promise<void> {
    refuseForeignOrigin(request);
    const gone = new AbortController();
    const audit = new RequestAudit(deps, request);
    connections.add(connection);
    connection.once('close', () => {
      connections.delete(connection);
      gone.abort();
    });
    const accept = (use: (socket: WebSocket) => void) =>
      // Errors need no handling, because the socket closes itself after an error, such as a frame that is too
      // large.
      server.handleUpgrade(request, connection, head, (socket) => use(socket.on('error', () => undefined)));
    try {
      if (connections.size > max_consoles)
        throw new Refusal(close_codes.try_again, `More than ${max_consoles} consoles are open on this node.`);
      const opened = await open(deps, request, gone.signal, audit);
      if (gone.signal.aborted) return opened.stream.close();
      // Close the guest's stream with the connection, because the WebSocket handshake may still fail.
      connection.once('close', () => opened.stream.close());
      // Check the caller's rights again, because they may have ended while the guest's node was being
      // reached.
      opened.client.recheck();
      if (opened.project !== undefined) countFor(opened.project, connection);
      accept((socket) => relay(deps, socket, opened));
    } catch (error) {
      if (!(error instanceof Refusal)) void audit.failed(error);
      if (!(error instanceof Refusal) && toHttpError(error).status === 500)
        deps.env.log('error', 'cannot open a console', { url: request.url, error: (error as Error).stack });
      accept((socket) => closeFor(socket, error));
    }
  }

  return {
    upgrade(request, connection, head) {
      connection.on('error', () => connection.destroy());
      upgrade(request, connection, head).catch(() =>
        connection.end('HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n', () =>
          connection.destroy(),
        ),
      );
    },
    close() {
      for (const socket of server.clients) socket.close(close_codes.going_away, 'The agent is stopping.');
      for (const connection of connections) connection.destroy();
    },
  };
}
