/**
 * Fetches a server's CA certificate. The server is not trusted yet, so nothing but the TLS handshake is sent.
 */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { connectTo } from '../../src/drivers/outbound/request.ts';
import { CliError } from '../runtime/exit-status.ts';
import type { StoredRemote } from './store.ts';

export type Authority = Pick<StoredRemote, 'ca' | 'server_name'>;

const timeout_ms = 10_000;
const max_chain_length = 10;
/**
 * The server name to request from a cluster that uses its own CA. That CA signs only the cluster's nodes, and
 * puts this name into all of their certificates. A client that requests it therefore accepts any node at any
 * address. It is also never served the certificate that the cluster may have from a public (ACME) CA.
 */
const any_node = 'localhost';
const own_subject = /^CN=Remote_API_of_/;

async function lastCertificate(url: URL, servername: string): Promise<X509Certificate> {
  const tls = { servername, rejectUnauthorized: false };
  const socket = (await connectTo(url, { tls, signal: AbortSignal.timeout(timeout_ms) })) as TLSSocket;
  try {
    await once(socket, 'secureConnect');
    let last = socket.getPeerCertificate(true);
    for (let depth = 0; depth < max_chain_length; depth++) last = last.issuerCertificate ?? last;
    return new X509Certificate(last.raw);
  } finally {
    socket.destroy();
  }
}

/**
 * Returns the CA that the server presents, and the name that its certificates must have.
 * @throws CliError if the server cannot be reached
 */
export async function fetchAuthority(url: URL): Promise<Authority> {
  try {
    const own = await lastCertificate(url, any_node).catch((error: Error) =>
      error.name === 'AbortError' ? Promise.reject(error) : null,
    );
    if (own && own_subject.test(own.subject)) return { ca: own.toString(), server_name: any_node };
    // Any other CA also signs unrelated servers, so each node must present a certificate for the host name
    // that the user gave.
    const server_name = isIP(url.hostname.replace(/[[\]]/g, '')) ? undefined : url.hostname;
    return { ca: (await lastCertificate(url, server_name ?? '')).toString(), server_name };
  } catch (error) {
    const { name, message, code } = error as NodeJS.ErrnoException;
    const reason = name === 'AbortError' ? `no answer within ${timeout_ms / 1000} s` : message || code;
    throw new CliError(
      `cannot connect to ${url.host}: ${reason}`,
      'the address of a node, and check that its port is open',
    );
  }
}

export const fingerprintOf = (ca: string): string => new X509Certificate(ca).fingerprint256;

/**
 * Returns whether the CA has the given fingerprint. The fingerprint may be in any case, lack the colons, or
 * have the prefix that OpenSSL prints.
 */
export function hasFingerprint(ca: string, given: string): boolean {
  const digits = (text: string): string =>
    text.toLowerCase().replace(/^\s*sha-?256( fingerprint)?[:=]|[:\s]/g, '');
  return digits(fingerprintOf(ca)) === digits(given);
}
