/**
 * Reads resources of a Redfish service. The password is sent only after the certificate has been accepted.
 */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { isIP } from 'node:net';
import { connect, getCACertificates, type TLSSocket } from 'node:tls';
import { DriverError } from '../../types.ts';
import type { BmcLogin } from '../types.ts';

const most_bytes = 1 << 20;

function checkCertificate(socket: TLSSocket, { fingerprint }: BmcLogin): void {
  const shown = socket.getPeerCertificate().fingerprint256 ?? '';
  if (fingerprint === undefined ? socket.authorized : shown.replaceAll(':', '').toLowerCase() === fingerprint)
    return;
  const why =
    fingerprint === undefined ? `is not trusted (${socket.authorizationError})` : 'has another fingerprint';
  throw new DriverError(
    'invalid',
    `its certificate ${why}`,
    `compare this fingerprint with the one that the BMC shows, and then set the BMC with --fingerprint ${shown}`,
  );
}

async function bodyOf(response: IncomingMessage, path: string): Promise<unknown> {
  const { statusCode } = response;
  if (statusCode === 401 || statusCode === 403)
    throw new DriverError('failed', 'it refused the user or the password');
  if (statusCode !== 200)
    throw new DriverError('failed', `it answered ${path} with HTTP status ${statusCode}`);
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > most_bytes) throw new DriverError('failed', `its answer for ${path} is too long`);
  }
  try {
    return JSON.parse(text);
  } catch {
    throw new DriverError('failed', `its answer for ${path} is not JSON`);
  }
}

/**
 * Returns the host to connect to. A certificate from a CA can be checked only against the BMC's name. With a
 * pinned fingerprint no name is needed, so the IP address is used.
 */
export const hostToCall = ({ fingerprint, host, ip }: BmcLogin): string =>
  fingerprint === undefined ? host : ip;

export async function redfishGet(bmc: BmcLogin, path: string, timeout_ms: number): Promise<unknown> {
  const host = hostToCall(bmc);
  const socket = connect({
    host,
    port: bmc.port,
    ...(isIP(host) === 0 && { servername: host }),
    // Use the system's CAs, because those are the ones that the fence agent trusts.
    ca: getCACertificates('system'),
    rejectUnauthorized: false,
  });
  const timer = setTimeout(
    () => socket.destroy(new DriverError('timeout', `it did not answer within ${timeout_ms / 1000} s`)),
    timeout_ms,
  );
  socket.on('error', () => undefined);
  try {
    await once(socket, 'secureConnect');
    checkCertificate(socket, bmc);
    const asked = request({
      createConnection: () => socket,
      host,
      port: bmc.port,
      path,
      auth: `${bmc.user}:${bmc.password}`,
      headers: { accept: 'application/json', 'OData-Version': '4.0' },
    });
    asked.on('error', () => undefined).end();
    const [response] = await once(asked, 'response');
    return await bodyOf(response, path);
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}
