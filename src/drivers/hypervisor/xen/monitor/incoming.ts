/**
 * The target's side of a Xen migration. It accepts one connection that has the key, and answers when the
 * domain has been restored completely.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { Readable } from 'node:stream';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { MigrationEndpoint } from '../../types.ts';

/**
 * The only allowed cipher requires the pre-shared key on both sides. TLS 1.3 is disabled, because it would
 * let a server present a certificate instead.
 */
export const tls_options = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', maxVersion: 'TLSv1.2' } as const;
export const migration_timeout_ms = 23 * 3_600_000;
/** The timeout for an idle connection. It is longer than Xen waits for a guest to suspend. */
export const silence_timeout_ms = 120_000;
/** The target's answer after a success. Any other answer is an error message. */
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

/** @param restore Creates a paused domain from the stream, and resolves when that is done. */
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
