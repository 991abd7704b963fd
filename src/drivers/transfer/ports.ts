/**
 * Opens the TLS ports that receive disks from another cluster, one port for each disk. A port stays open
 * until the expected peer has connected or the timeout expires. Any other client is rejected in the
 * handshake.
 */
import { X509Certificate } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { DriverError } from '../types.ts';
import { idle_timeout_ms, sparse_protocol } from './stream.ts';
import type { TransferKey } from './transfer-keys.ts';

const handshake_timeout_ms = 20_000;
/** The limit on simultaneous connections to one port. Only one of them can be the expected peer. */
const max_connections = 16;
/** How long the peer gets to read a refusal. Closing a connection with unread data could discard it. */
const refusal_timeout_ms = 5_000;

export interface Port {
  readonly number: number;
  /**
   * Resolves with the peer's connection. Rejects if the peer does not connect in time, or if the port is
   * closed.
   */
  readonly peer: Promise<TLSSocket>;
  wasUsed(): boolean;
  isConnected(): boolean;
  /** Ends the connection with this text, unless it has had an answer. Resolves to whether that was sent. */
  answer(text: string): Promise<boolean>;
  /** Closes the port and the peer's connection. */
  close(refusal?: string): void;
}

/** @param peer_cert The certificate, in PEM format, of the only client that is accepted. */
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
    ALPNProtocols: [sparse_protocol],
    requestCert: true,
    rejectUnauthorized: true,
    handshakeTimeout: handshake_timeout_ms,
    // The socket must stay writable after the sender has finished, because the receipt is sent only when all
    // data is on the disk.
    allowHalfOpen: true,
  });
  server.maxConnections = max_connections;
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
      // This listener only prevents an unhandled error. The code that reads the socket gets the error too.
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
  let answered: Promise<boolean> | null = null;
  function answer(text: string): Promise<boolean> {
    answered ??= new Promise((resolve) => {
      if (!connected?.writable) resolve(false);
      else connected.end(text, (error?: Error | null) => resolve(!error));
    });
    return answered;
  }
  return {
    number: (server.address() as AddressInfo).port,
    peer,
    wasUsed: () => connected !== null,
    isConnected: () => connected?.destroyed === false,
    answer,
    close(refusal) {
      stop();
      if (refusal === undefined) connected?.destroy();
      else if (connected !== null) {
        void answer(refusal);
        connected.unpipe().resume();
        setTimeout(() => connected?.destroy(), refusal_timeout_ms).unref();
      }
      give_up(new DriverError('failed', 'the transfer was canceled'));
    },
  };
}
