/** Connects to a proxy, and asks it for a connection to a server. */

import { once } from 'node:events';
import { request } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { connect as connectTls } from 'node:tls';
import { hostOf, type ProxyServer, portOf } from './proxy-choice.ts';
import { hostTrust } from './site-settings.ts';

/**
 * Returns the TLS options for a host. `servername` is omitted for an IP address, which TLS does not allow as
 * a server name.
 */
export const tlsNames = (host: string): { host: string; servername?: string } =>
  isIP(host) === 0 ? { host, servername: host } : { host };

/** Starts to connect to a proxy. The returned socket is not connected yet. */
export async function connectToProxy({ scheme, host, port }: ProxyServer): Promise<Socket> {
  if (scheme !== 'https') return connect({ host, port });
  return connectTls({ ...tlsNames(host), port, secureContext: await hostTrust() });
}

export const proxyHeaders = ({ login }: ProxyServer): Record<string, string> =>
  login === ''
    ? {}
    : { 'proxy-authorization': `Basic ${Buffer.from(percentDecode(login)).toString('base64')}` };

export async function askHttpProxy(
  socket: Socket,
  proxy: ProxyServer,
  url: URL,
  signal: AbortSignal,
): Promise<void> {
  const path = `${url.hostname}:${portOf(url)}`;
  const headers = { host: path, connection: 'keep-alive', ...proxyHeaders(proxy) };
  const asked = request({ method: 'CONNECT', path, headers, createConnection: () => socket });
  // Ignore late errors. After an abort, the wait below ends first, and the request then fails with no other
  // listener.
  asked.on('error', () => undefined).end();
  const [{ statusCode }] = await once(asked, 'connect', { signal });
  if (statusCode < 200 || statusCode > 299) throw new Error(`it answered with HTTP status ${statusCode}`);
}

const withLength = (text: string): readonly number[] => [Buffer.byteLength(text), ...Buffer.from(text)];

/** Follows RFC 1928 and RFC 1929. The proxy resolves the name. */
export async function askSocksProxy(socket: Socket, { login }: ProxyServer, url: URL): Promise<void> {
  const chunks = socket.iterator({ destroyOnReturn: false });
  const received: number[] = [];
  async function read(length: number): Promise<readonly number[]> {
    while (received.length < length) {
      const { done, value } = await chunks.next();
      if (done) throw new Error('it closed the connection');
      received.push(...value);
    }
    return received.splice(0, length);
  }
  const [anonymous, by_password] = [0, 2];
  socket.write(Buffer.from(login === '' ? [5, 1, anonymous] : [5, 2, anonymous, by_password]));
  const [, method] = await read(2);
  if (method === by_password) {
    socket.write(Buffer.from([1, ...login.split(':').flatMap((part) => withLength(percentDecode(part)))]));
    if ((await read(2))[1] !== 0) throw new Error('it refused the user name or the password');
  } else if (method !== anonymous) throw new Error('it needs a login, or is not a SOCKS 5 proxy');
  const port = portOf(url);
  socket.write(Buffer.from([5, 1, 0, 3, ...withLength(hostOf(url)), port >> 8, port & 0xff]));
  const [, status, , address_kind, name_bytes = 0] = await read(5);
  if (status !== 0) throw new Error(`it answered with SOCKS status ${status}`);
  // Skip the rest of the reply, which is the proxy's own address and its port.
  await read((address_kind === 1 ? 3 : address_kind === 4 ? 15 : name_bytes) + 2);
  await chunks.return?.();
}
