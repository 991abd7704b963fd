/**
 * The target's side of a migration: it accepts one connection that knows the key, and says when the domain is
 * complete.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { Readable } from 'node:stream';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { MigrationEndpoint } from '../../types.ts';

/**
 * The only cipher needs the shared key on both sides. TLS 1.3 would let a server present a certificate
 * instead.
 */
export const tls_options = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2' } as const;
export const migration_timeout_ms = 23 * 3_600_000;
/** Longer than Xen waits for a guest to suspend. */
export const silence_timeout_ms = 120_000;
/** The target's answer if all went well. Anything else is an error message. */
export const complete = 'complete';
const ports_to_try = 64;

export interface Incoming {
  readonly endpoint: MigrationEndpoint;
  readonly arrived: Promise<void>;
}

async function listen(server: Server, host: string, first: number): Promise<number> {
  for (let port = first; ; port += 1) {
    try {
      await once(server.listen(port, host), 'listening');
      return (server.address() as AddressInfo).port;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE' || port + 1 >= first + ports_to_try)
        throw error;
    }
  }
}

/** @param restore resolves when it has made a paused domain from the stream */
export async function listenForGuest(
  { host, port }: { readonly host: string; readonly port: number },
  restore: (stream: Readable) => Promise<void>,
): Promise<Incoming> {
  const key = randomBytes(32);
  const server = createServer({ ...tls_options, pskCallback: () => key, handshakeTimeout: 30_000 });
  server.maxConnections = 64;
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  const endpoint = {
    host,
    port: await listen(server, host, port),
    disks_port: null,
    key: key.toString('hex'),
  };

  async function receive(): Promise<void> {
    const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
    server.close();
    socket.on('error', () => socket.destroy()).setTimeout(silence_timeout_ms, () => socket.destroy());
    try {
      await restore(socket);
      socket.write(`${complete}\n`);
    } catch (error) {
      await new Promise((sent) => socket.write(`${(error as Error).message.replaceAll('\n', '; ')}\n`, sent));
      throw error;
    }
  }
  return { endpoint, arrived: receive() };
}
