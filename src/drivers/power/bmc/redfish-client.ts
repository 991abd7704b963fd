/**
 * Sends requests to a Redfish service. The password is sent only after the certificate has been accepted, and
 * only to the address that the administrator has set.
 */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { isIP } from 'node:net';
import { connect, getCACertificates, type TLSSocket } from 'node:tls';
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import type { BmcLogin } from '../types.ts';
import { bmcError } from './protocol.ts';

const most_bytes = 1 << 20;
const max_redirects = 4;
/** The answer 303 to an action says that the action was accepted, so only a GET follows it. */
const redirects: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);
/** 409 is a conflict with an operation that is under way. */
const busy_statuses: ReadonlySet<number> = new Set([408, 409, 429, 500, 502, 503, 504]);
/** With these messages, iLO and iDRAC answer 400 while they or their hosts are starting. */
const not_ready = /\b(InvalidOperationForSystemState|SYS518|SWC0700)\b/;

interface Answer {
  readonly status: number;
  readonly location: string | undefined;
  readonly text: string;
}

export const field = (value: unknown, ...path: readonly string[]): unknown =>
  path.reduce((inner, key) => (inner as Record<string, unknown> | null | undefined)?.[key], value);

/** The paths in a link, or in a list of links. */
export const linksIn = (links: unknown): readonly string[] =>
  [links]
    .flat()
    .map((link) => field(link, '@odata.id'))
    .filter((path) => typeof path === 'string');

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

async function textOf(response: IncomingMessage, path: string): Promise<string> {
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) {
    text += chunk;
    if (text.length > most_bytes) throw new DriverError('failed', `its answer for ${path} is too long`);
  }
  return text;
}

async function exchange(
  bmc: BmcLogin,
  path: string,
  body: string | null,
  timeout_ms: number,
): Promise<Answer> {
  // A certificate from a CA can be checked only against the BMC's name. A pinned fingerprint needs no name.
  const host = bmc.fingerprint === undefined ? bmc.host : bmc.ip;
  const socket = connect({
    host,
    port: bmc.port,
    ...(isIP(host) === 0 && { servername: host }),
    ca: getCACertificates('system'),
    rejectUnauthorized: false,
  });
  const late = bmcError('unreachable', `it did not answer within ${Math.ceil(timeout_ms / 1000)} s`);
  const timer = setTimeout(() => socket.destroy(late), timeout_ms);
  socket.on('error', () => undefined);
  try {
    await once(socket, 'secureConnect');
    checkCertificate(socket, bmc);
    const asked = request({
      createConnection: () => socket,
      method: body === null ? 'GET' : 'POST',
      host,
      port: bmc.port,
      defaultPort: 443,
      path,
      auth: `${bmc.user}:${bmc.password}`,
      headers: {
        accept: 'application/json',
        'OData-Version': '4.0',
        ...(body !== null && {
          'Content-Type': 'application/json',
          'Content-Length': Buffer.byteLength(body),
        }),
      },
    });
    asked.on('error', () => undefined).end(body ?? undefined);
    const [response] = (await once(asked, 'response')) as [IncomingMessage];
    return {
      status: response.statusCode ?? 0,
      location: response.headers.location,
      text: await textOf(response, path),
    };
  } catch (error) {
    throw error instanceof DriverError ? error : bmcError('unreachable', (error as Error).message);
  } finally {
    clearTimeout(timer);
    socket.destroy();
  }
}

const originOf = (host: string, port: number): string =>
  new URL(`https://${isIP(host) === 6 ? `[${host}]` : host}:${port}`).origin;

/**
 * Returns the path to which a link or a redirect leads from `base`.
 * @throws DriverError if it leaves HTTPS, the BMC's address or its port. Another port can be another machine.
 */
function pathOf({ host, ip, port }: BmcLogin, base: string, target: string): string {
  const origins = [host, ip].map((name) => originOf(name, port));
  const url = URL.parse(target, `${origins[0]}${base}`);
  if (url !== null && origins.includes(url.origin)) return `${url.pathname}${url.search}`;
  throw new DriverError(
    'invalid',
    `it redirects to ${url === null ? 'an invalid address' : `${url.protocol}//${url.host}`}, and the password is sent only over HTTPS to the address that was set`,
    'if that is the same BMC, set it with that address',
  );
}

async function send(bmc: BmcLogin, link: string, body: string | null, timeout_ms: number): Promise<string> {
  const deadline_ms = steadyMs() + timeout_ms;
  let path = pathOf(bmc, '/', link);
  for (let count = 0; count <= max_redirects; count += 1) {
    const { status, location, text } = await exchange(bmc, path, body, Math.max(1, deadline_ms - steadyMs()));
    if (status === 200 || (body !== null && (status < 300 || status === 303))) return text;
    if (status === 401 || status === 403) throw bmcError('login', 'it refused the user or the password');
    if (!redirects.has(status) || location === undefined) {
      const message = `it answered ${path} with HTTP status ${status}`;
      if (busy_statuses.has(status) || not_ready.test(text)) throw bmcError('busy', message);
      throw new DriverError(status === 404 ? 'not-found' : 'failed', message);
    }
    path = pathOf(bmc, path, location);
  }
  throw new DriverError('failed', `it redirected ${link} more than ${max_redirects} times`);
}

export async function redfishGet(bmc: BmcLogin, path: string, timeout_ms: number): Promise<unknown> {
  const text = await send(bmc, path, null, timeout_ms);
  try {
    return JSON.parse(text);
  } catch {
    throw new DriverError('failed', `its answer for ${path} is not JSON`);
  }
}

export async function redfishPost(
  bmc: BmcLogin,
  path: string,
  body: object,
  timeout_ms: number,
): Promise<void> {
  await send(bmc, path, JSON.stringify(body), timeout_ms);
}
