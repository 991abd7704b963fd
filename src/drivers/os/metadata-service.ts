/**
 * The HTTP metadata service for helper guests, which are temporary guests that install an operating system on
 * an instance's disks. It listens on 169.254.169.254:80 for as long as a helper is installing an instance on
 * this host. A guest is identified by its IP address, and is answered only while the route to that address
 * goes through its own tap. A guest that spoofs another's address therefore receives nothing.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { listed } from '../network/host-commands.ts';
import { communication_address } from '../network/types.ts';
import { DriverError } from '../types.ts';

const port = 80;
/**
 * The interval for retrying to listen. The host gets the service's address only with the first tap, which is
 * created just before its guest starts.
 */
const bind_again_ms = 50;
const idle_ms = 30_000;
const max_connections_each = 8;

/** What one guest is served. */
export interface Metadata {
  readonly ip: string;
  readonly tap: string;
  /** The contents of the served files, keyed by their path after `/ganeti/latest/`. */
  readonly answers: ReadonlyMap<string, Uint8Array>;
}

/** The handle for serving one guest. */
export interface Serving {
  /**
   * Returns the paths that have been sent to the guest.
   * @throws DriverError if the service has failed
   */
  sent(): ReadonlySet<string>;
  /** Stops serving the guest, and closes its connections. */
  close(): void;
}

interface Guest extends Metadata {
  readonly sent: Set<string>;
  readonly sockets: Set<Socket>;
  /**
   * The sockets whose request is being checked. Their number is limited, because each check starts a process.
   */
  readonly busy: Set<Socket>;
  failure: Error | null;
}

async function isBehindItsTap({ ip, tap }: Metadata): Promise<boolean> {
  const [route] = await listed<{ dev?: string }>('ip', 'route', 'get', ip, 'from', communication_address);
  return route?.dev === tap;
}

/** Creates the service of a host. Returns a function that starts serving one more guest. */
export function createMetadataService(): (metadata: Metadata) => Serving {
  const guests = new Map<string, Guest>();
  let server: Server | null = null;
  let retry: NodeJS.Timeout | undefined;

  function admit(socket: Socket): void {
    const guest = guests.get(socket.remoteAddress ?? '');
    if (guest === undefined || guest.sockets.size >= max_connections_each) return void socket.destroy();
    guest.sockets.add(socket);
    socket.once('close', () => guest.sockets.delete(socket));
  }

  async function answer(
    guest: Guest,
    { method, url = '' }: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const path = url.replace(/^\/ganeti\/latest\//, '');
    const body = path === url ? undefined : guest.answers.get(path);
    if (!(await isBehindItsTap(guest))) return void response.writeHead(403).end();
    if (method !== 'GET' || body === undefined) return void response.writeHead(404).end();
    response.end(body, () => guest.sent.add(path));
  }

  function onRequest(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const guest = guests.get(socket.remoteAddress ?? '');
    if (!guest?.sockets.has(socket) || guest.busy.has(socket) || guest.busy.size >= max_connections_each)
      return void socket.destroy();
    guest.busy.add(socket);
    answer(guest, request, response)
      .catch((error: Error) => {
        guest.failure = error;
        socket.destroy();
      })
      .finally(() => guest.busy.delete(socket));
  }

  function listen(): void {
    const own = createServer(onRequest).on('connection', admit).setTimeout(idle_ms);
    server = own;
    own.on('error', (error: NodeJS.ErrnoException) => {
      if (server !== own) return;
      if (error.code === 'EADDRNOTAVAIL') retry = setTimeout(listen, bind_again_ms);
      else {
        for (const guest of guests.values()) guest.failure = error;
        stop();
      }
    });
    own.listen(port, communication_address);
  }

  function stop(): void {
    clearTimeout(retry);
    server?.close();
    server = null;
  }

  return (metadata) => {
    if (guests.has(metadata.ip))
      throw new DriverError('exists', `another guest is being installed at ${metadata.ip}`);
    const guest: Guest = { ...metadata, sent: new Set(), sockets: new Set(), busy: new Set(), failure: null };
    guests.set(guest.ip, guest);
    if (server === null) listen();
    return {
      sent() {
        if (guest.failure === null) return guest.sent;
        throw new DriverError('failed', `the metadata service failed: ${guest.failure.message}`);
      },
      close() {
        guests.delete(guest.ip);
        for (const socket of guest.sockets) socket.destroy();
        if (guests.size === 0) stop();
      },
    };
  };
}
