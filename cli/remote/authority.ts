/** Asks a server for its CA. Nothing is trusted yet, so nothing but the TLS handshake is sent. */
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
 * A cluster's own CA signs only its nodes, and puts this name into all of their certificates. A client that
 * asks for it accepts any node under any address, and never gets the ACME certificate.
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

/** @throws CliError */
export async function fetchAuthority(url: URL): Promise<Authority> {
  try {
    const own = await lastCertificate(url, any_node).catch((error: Error) =>
      error.name === 'AbortError' ? Promise.reject(error) : null,
    );
    if (own && own_subject.test(own.subject)) return { ca: own.toString(), server_name: any_node };
    // Another CA also signs other servers, so each node must show a certificate for the name that the user
    // gave.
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

/** It accepts any case, missing colons and the prefix that OpenSSL prints. */
export function hasFingerprint(ca: string, given: string): boolean {
  const digits = (text: string): string =>
    text.toLowerCase().replace(/^\s*sha-?256( fingerprint)?[:=]|[:\s]/g, '');
  return digits(fingerprintOf(ca)) === digits(given);
}
