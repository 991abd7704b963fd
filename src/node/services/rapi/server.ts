/**
 * The listener of the remote API. It speaks HTTPS, or plain HTTP on a loopback address. Requests are handled
 * in serve.ts.
 */
import { createServer as createPlainServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:https';
import type { Socket } from 'node:net';
import type { SecureContext, TlsOptions } from 'node:tls';
import { errorBody, HttpError } from '../../base/api/http-error.ts';
import { RequestScheduler } from '../../base/api/request-scheduler.ts';
import type { PemPair } from '../../base/secrets/make-certificate.ts';
import { sendJson } from './answer.ts';
import { retry_soon } from './cluster-api.ts';
import { type ConsoleDeps, serveConsoleSockets, wantsConsole } from './console-socket.ts';
import { type ServeDeps, serve } from './serve.ts';
import { awaitSlowAnswer } from './slow-answers.ts';
import { isWebUiRequest, serveWebUi } from './web-ui.ts';

const max_connections = 512;
/** The connection limit for each client address, so that a slow or hostile client cannot lock others out. */
const max_connections_per_client = 64;
/**
 * Limits the concurrent requests that are not authenticated yet, and those for files of the web interface.
 * The request scheduler limits all others.
 */
const max_requests = 128;
const max_headers = 100;
const limits = {
  headersTimeout: 10_000,
  /** The time within which the whole request must arrive. */
  requestTimeout: 30_000,
  connectionsCheckingInterval: 5_000,
  maxHeaderSize: 16 * 1024,
  /**
   * Only console requests are upgraded. Any other request with an `Upgrade` header is served as if it had
   * none.
   */
  shouldUpgradeCallback: wantsConsole,
};
/** A connection without any traffic for this long is closed, unless it is waiting for an answer. */
const idle_timeout_ms = 60_000;

export interface RapiServer {
  readonly port: number;
  /** Replaces the certificate for new connections. */
  useCertificate(pair: PemPair): void;
  close(): Promise<void>;
}

/**
 * Enforces the connection limit for each client address. Connections that have not sent anything yet count
 * too.
 */
function limitClients(server: Server | TlsServer): void {
  const open = new Map<string, number>();
  server.on('connection', (socket: Socket) => {
    const { remoteAddress: client = '' } = socket;
    const count = (open.get(client) ?? 0) + 1;
    open.set(client, count);
    socket.once('close', () => {
      const left = open.get(client)! - 1;
      if (left === 0) open.delete(client);
      else open.set(client, left);
    });
    if (count > max_connections_per_client) socket.destroy();
  });
}

/**
 * @param certificate The TLS certificate, or null for plain HTTP.
 * @param contextFor May choose another certificate for the server name that a client asks for.
 */
export async function startRapiServer(
  where: { readonly host: string; readonly port: number },
  certificate: PemPair | null,
  given: ConsoleDeps & Omit<ServeDeps, 'requests'> & Partial<Pick<ServeDeps, 'requests'>>,
  contextFor?: (server_name: string) => SecureContext | undefined,
): Promise<RapiServer> {
  const deps = { ...given, requests: given.requests ?? new RequestScheduler(given.env, setImmediate) };
  let requests = 0;
  const listener: RequestListener = (request, response) => {
    const failed = (error: Error) => {
      deps.env.log('debug', 'remote API connection error', { error: error.message });
      response.destroy();
    };
    response.on('error', failed);
    awaitSlowAnswer(request, response);
    if (requests >= max_requests) {
      const busy = new HttpError(503, `More than ${max_requests} requests at a time`);
      sendJson(response, busy.status, errorBody(busy), { ...retry_soon, connection: 'close' }).catch(failed);
      return;
    }
    requests += 1;
    let counts = true;
    const release = () => {
      if (counts) requests -= 1;
      counts = false;
    };
    response.on('close', release);
    if (isWebUiRequest(request)) serveWebUi(request, response).catch(failed);
    else serve(deps, request, response, release).catch(failed);
  };
  const tls = { minVersion: 'TLSv1.2' as const, handshakeTimeout: 10_000 };
  const by_name: TlsOptions = { SNICallback: (name, done) => done(null, contextFor?.(name)) };
  const secure = certificate && createTlsServer({ ...limits, ...tls, ...by_name, ...certificate }, listener);
  const server: Server | TlsServer = secure ?? createPlainServer(limits, listener);
  server.maxConnections = max_connections;
  server.maxHeadersCount = max_headers;
  limitClients(server);
  const consoles = serveConsoleSockets(deps);
  server.on('upgrade', consoles.upgrade);
  server.timeout = idle_timeout_ms;
  server.on('tlsClientError', (error: Error) =>
    deps.env.log('debug', 'remote API TLS handshake failed', { error: error.message }),
  );
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(where.port, where.host, resolve);
  });
  server.removeAllListeners('error');
  // Later errors, such as running out of file descriptors, must only affect one connection and not crash the
  // agent.
  server.on('error', (error) => deps.env.log('error', 'remote API server error', { error: error.message }));
  const address = server.address();
  return {
    port: typeof address === 'object' && address ? address.port : where.port,
    useCertificate: (pair) => secure?.setSecureContext({ ...tls, ...pair }),
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
        consoles.close();
      }),
  };
}
