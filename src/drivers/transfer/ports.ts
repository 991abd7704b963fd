/**
 * Ports at which disks from another cluster arrive: one for each, open until the one that is expected has
 * come or the time is over. Whoever else comes gets no further than the handshake.
 */
import { X509Certificate } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { DriverError } from '../types.ts';
import { idle_timeout_ms } from './stream.ts';
import type { TransferKey } from './transfer-keys.ts';

const handshake_timeout_ms = 20_000;
/** At a time, and port: more than one is somebody else. */
const most_connections = 16;

export interface Port {
  readonly number: number;
  /** Rejects when nobody came in time, or it was closed. */
  readonly peer: Promise<TLSSocket>;
  /** Ends the connection, too. */
  close(): void;
}

/** @param peer_cert PEM: of the only one that is let in */
export async function openPort(
  host: string,
  own: TransferKey,
  peer_cert: string,
  timeout_ms: number,
): Promise<Port> {
  const expected = new X509Certificate(peer_cert).raw;
  const server = createServer({
    ...own,
    ca: [peer_cert],
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: handshake_timeout_ms,
    // The answer comes after all is on the disk.
    allowHalfOpen: true,
  });
  server.maxConnections = most_connections;
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port: 0 }, resolve);
  });
  let connected: TLSSocket | null = null;
  let give_up: (why: Error) => void = () => undefined;
  const peer = new Promise<TLSSocket>((resolve, reject) => {
    give_up = reject;
    server.on('error', reject);
    server.on('secureConnection', (socket) => {
      if (connected !== null || !socket.getPeerCertificate().raw?.equals(expected)) {
        socket.destroy();
        return;
      }
      connected = socket;
      // Whoever reads it next hears of the error, too.
      socket.on('error', () => undefined);
      socket.setTimeout(idle_timeout_ms, () =>
        socket.destroy(new DriverError('timeout', `no data received for ${idle_timeout_ms / 1000} s`)),
      );
      stop();
      resolve(socket);
    });
  });
  peer.catch(() => undefined);
  const timer = setTimeout(() => {
    stop();
    give_up(
      new DriverError(
        'timeout',
        `the source cluster did not connect with a valid certificate within ${timeout_ms / 1000} s`,
      ),
    );
  }, timeout_ms);
  function stop(): void {
    clearTimeout(timer);
    server.close();
  }
  return {
    number: (server.address() as AddressInfo).port,
    peer,
    close() {
      stop();
      connected?.destroy();
      give_up(new DriverError('failed', 'the transfer was canceled'));
    },
  };
}
