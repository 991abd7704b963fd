/**
 * Sends an HTTP request to a server outside the cluster, with the host's proxy and CAs. Nodes never use this
 * among themselves.
 */

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Agent } from 'node:https';
import { connect, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { hostOf, type ProxyServer, portOf, proxyFor, proxyUrl } from './proxy-choice.ts';
import { askHttpProxy, askSocksProxy, connectToProxy, proxyHeaders, tlsNames } from './proxy-connection.ts';
import { hostTrust } from './site-settings.ts';

export interface OutboundRequest {
  readonly headers: Readonly<Record<string, string>>;
  /** The default is POST with a body, and GET without one. */
  readonly method?: string;
  readonly body?: string | Uint8Array;
  /** Replaces the host's CAs for the server. */
  readonly ca?: string | undefined;
  readonly tls?: Pick<ConnectionOptions, 'servername' | 'allowPartialTrustChain' | 'rejectUnauthorized'>;
  /** Keeps direct HTTPS connections open for later requests. */
  readonly pool?: Agent;
  /** Ends the connection at any stage. The caller sets the time limit with it. */
  readonly signal: AbortSignal;
  /** Called when the connection is established and the request has been written. */
  readonly onSent?: () => void;
  /** Called when the connection is established. Until then, the server cannot have received anything. */
  readonly onConnected?: () => void;
}

/**
 * Returns an error's message, or its code if the message is empty. That happens when connecting to a name
 * with several addresses fails.
 */
const reasonOf = ({ message, code }: NodeJS.ErrnoException): string => message || String(code);

async function throughProxy(proxy: ProxyServer, url: URL, signal: AbortSignal): Promise<Socket> {
  // This listener only prevents an unhandled error. Each stage that uses the socket reports its own errors.
  const socket = addAbortSignal(signal, await connectToProxy(proxy)).on('error', () => undefined);
  try {
    await once(socket, proxy.scheme === 'https' ? 'secureConnect' : 'connect');
    if (proxy.scheme === 'socks5') await askSocksProxy(socket, proxy, url);
    else if (url.protocol === 'https:') await askHttpProxy(socket, proxy, url, signal);
    return socket;
  } catch (error) {
    socket.destroy();
    throw new Error(`cannot use the proxy ${proxyUrl({ ...proxy, login: '' })}: ${reasonOf(error as Error)}`);
  }
}

async function trustFor(
  url: URL,
  { ca, tls }: Pick<OutboundRequest, 'ca' | 'tls'>,
): Promise<ConnectionOptions | false> {
  return url.protocol === 'https:' && { ...(ca ? { ca } : { secureContext: await hostTrust() }), ...tls };
}

/**
 * Opens a connection for a protocol other than plain HTTP requests. The returned socket is not connected yet.
 */
export async function connectTo(
  url: URL,
  options: Pick<OutboundRequest, 'ca' | 'tls' | 'signal'>,
): Promise<Socket> {
  const [proxy, trust] = [proxyFor(url), await trustFor(url, options)];
  const server = { ...tlsNames(hostOf(url)), port: portOf(url) };
  const socket = proxy && trust ? await throughProxy(proxy, url, options.signal) : undefined;
  return addAbortSignal(
    options.signal,
    trust ? connectTls({ ...server, ...trust, socket }) : connect(server),
  );
}

/** Resolves when the headers of the answer have arrived. It follows no redirect. */
export async function sendRequest(
  url: URL,
  { method, headers, body, pool, signal, onSent, onConnected, ...security }: OutboundRequest,
): Promise<IncomingMessage> {
  const proxy = proxyFor(url);
  const trust = await trustFor(url, security);
  const socket = proxy === null ? undefined : await throughProxy(proxy, url, signal);
  const server = { ...tlsNames(hostOf(url)), port: portOf(url) };
  // Most proxies allow CONNECT only to port 443. For an http URL, the proxy therefore gets a plain request
  // with the whole URL.
  const is_forwarded = proxy !== null && proxy.scheme !== 'socks5' && !trust;
  return new Promise((resolve, reject) => {
    request(url, {
      // The protocol is `http:` even for https, because `createConnection` returns a TLS socket.
      protocol: 'http:',
      method: method ?? (body === undefined ? 'GET' : 'POST'),
      path: `${is_forwarded ? url.origin : ''}${url.pathname}${url.search}`,
      headers: {
        host: url.host,
        'user-agent': 'skein',
        accept: '*/*',
        ...headers,
        ...(is_forwarded && proxyHeaders(proxy)),
      },
      createConnection: () =>
        trust ? connectTls({ ...server, ...trust, socket }) : (socket ?? connect(server)),
      ...(pool && trust && !proxy && { protocol: 'https:', agent: pool, ...server, ...trust }),
      signal,
    })
      .on('socket', (used) => {
        if (trust ? (used as TLSSocket).authorized : !used.connecting) onConnected?.();
        else used.once(trust ? 'secureConnect' : 'connect', () => onConnected?.());
      })
      .on('finish', () => onSent?.())
      .on('response', resolve)
      .on('error', (error) => reject(new Error(reasonOf(error), { cause: error })))
      .end(body);
  });
}
