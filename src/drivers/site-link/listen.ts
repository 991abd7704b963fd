/** The answering side of the link between sites, which are two clusters that are paired for replication. */

import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { infoOf } from '../../errors/error-info.ts';
import type { HostPort } from '../../text/host-port.ts';
import { encode, max_open_calls, runChannel } from './channel.ts';
import { credentialsOf, handshake_timeout_ms, tls_settings } from './shared-key.ts';
import type { LinkKey, LinkListener, LinkService } from './types.ts';

const max_handshakes = 128;
const max_connections_per_key = 64;

function answerCalls(socket: TLSSocket, key: LinkKey, service: LinkService, tick_ms: number): void {
  /**
   * The number of open calls. A call counts until its answer has been written, which also limits a caller
   * that does not read its answers.
   */
  let open = 0;
  runChannel(socket.setNoDelay(), tick_ms, {
    message({ id, call = '', value }) {
      // Allow twice the caller's limit, because its next call can arrive just before this process learns that
      // an answer has been written.
      if (++open > 2 * max_open_calls) throw new Error('too many open calls');
      void service
        .answer(key, call, value)
        .then((result) => encode({ id, value: result }))
        .catch((error: Error) =>
          encode({ id, error: String(error.message).slice(0, 1_000), info: infoOf(error) }),
        )
        .then((frame) => socket.write(frame, () => open--));
    },
    tick() {
      if (!service.keys().some(({ secret }) => secret === key.secret)) socket.destroy();
    },
  });
}

/**
 * Drops the oldest unfinished handshake when there are too many, so that idle strangers cannot lock a site
 * out.
 */
function limitHandshakes(server: Server): ReadonlyMap<string, Socket> {
  const pending = new Map<string, Socket>();
  const nameOf = (socket: Socket): string =>
    `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;
  server.on('connection', (socket: Socket) => {
    const name = nameOf(socket);
    pending.set(name, socket);
    socket.on('close', () => pending.delete(name));
    if (pending.size <= max_handshakes) return;
    const oldest = pending.keys().next().value!;
    pending.get(oldest)?.destroy();
    pending.delete(oldest);
  });
  server.on('secureConnection', (socket) => pending.delete(nameOf(socket)));
  server.on('tlsClientError', (_error, socket) => socket.destroy());
  return pending;
}

export async function listen(
  place: HostPort,
  service: LinkService,
  tick_ms: number,
): Promise<LinkListener & { readonly port: number }> {
  const claimed = new WeakMap<TLSSocket, LinkKey | undefined>();
  const accepted = new Map<TLSSocket, string>();
  const server = createServer({
    ...tls_settings,
    handshakeTimeout: handshake_timeout_ms,
    pskCallback(socket, identity) {
      const key = service.keys().find((each) => credentialsOf(each).identity === identity);
      claimed.set(socket, key);
      return key ? credentialsOf(key).psk : null;
    },
  });
  const pending = limitHandshakes(server);
  server.on('secureConnection', (socket) => {
    const key = claimed.get(socket);
    const others = [...accepted.values()].filter((secret) => secret === key?.secret);
    if (key === undefined || others.length >= max_connections_per_key) return void socket.destroy();
    accepted.set(socket, key.secret);
    socket.on('close', () => accepted.delete(socket));
    answerCalls(socket, key, service, tick_ms);
  });
  await once(server.listen(place), 'listening');
  // A connection that cannot be accepted must not end the agent. Its caller tries another node.
  server.on('error', () => undefined);
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of [...pending.values(), ...accepted.keys()]) socket.destroy();
    },
  };
}
