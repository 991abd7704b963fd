/** The calling side of a connection between sites, which are two clusters that are paired for replication. */

import { once } from 'node:events';
import { connect, type TLSSocket } from 'node:tls';
import { infoOf, withInfo } from '../../errors/error-info.ts';
import { receivedInfo } from '../../errors/received.ts';
import { parseHostPort } from '../../text/host-port.ts';
import { encode, max_open_calls, runChannel } from './channel.ts';
import { credentialsOf, handshake_timeout_ms, tls_settings } from './shared-key.ts';
import { CallRefused, keyRefused, type LinkConnection, type LinkKey } from './types.ts';

const max_waiting_calls = 256;
const max_idle_ticks = 60;

function handshakeError(error: NodeJS.ErrnoException): Error {
  const { code = '' } = error;
  if (code === 'ABORT_ERR') return new Error(`no answer within ${handshake_timeout_ms / 1000} s`);
  if (code === 'ECONNREFUSED') return new Error('the connection was refused');
  if (code === 'ECONNRESET') return new Error('the connection was closed');
  if (code.startsWith('ERR_SSL_'))
    return code.includes('ALERT') ? keyRefused() : new Error('another service uses this port');
  return withInfo(new Error(error.message), infoOf(error));
}

export async function openSocket(address: string, key: LinkKey): Promise<TLSSocket> {
  const place = parseHostPort(address);
  if (place === null) throw new Error('expected HOST:PORT');
  const socket = connect({ ...tls_settings, ...place, pskCallback: () => credentialsOf(key) });
  socket.setNoDelay().on('error', () => undefined);
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(handshake_timeout_ms) });
    // A server may ignore the pre-shared key and present a certificate instead. The session counts as reused
    // only if the key was really used.
    if (!socket.isSessionReused()) throw keyRefused();
    return socket;
  } catch (error) {
    socket.destroy();
    throw handshakeError(error as Error);
  }
}

interface Call {
  readonly id: number;
  readonly frame: Buffer;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

export function callOver(socket: TLSSocket, tick_ms: number): LinkConnection {
  const open = new Map<number, Call>();
  const waiting: Call[] = [];
  let last_id = 0;
  let idle_ticks = 0;

  function sendNext(): void {
    const call = open.size < max_open_calls && waiting.shift();
    if (!call) return;
    idle_ticks = 0;
    open.set(call.id, call);
    socket.write(call.frame);
  }

  runChannel(socket, tick_ms, {
    message({ id, error, info, value }) {
      const call = open.get(id);
      if (call === undefined) throw new Error('received an answer without a call');
      open.delete(id);
      if (error === undefined) call.resolve(value);
      else call.reject(withInfo(new CallRefused(error), receivedInfo(info, error)));
      sendNext();
    },
    tick() {
      if (open.size === 0 && ++idle_ticks > max_idle_ticks) socket.destroy();
    },
    closed(reason) {
      for (const call of [...open.values(), ...waiting.splice(0)]) call.reject(reason);
      open.clear();
    },
  });
  return {
    call: (call, value) =>
      new Promise((resolve, reject) => {
        if (socket.destroyed) throw new Error('the connection was closed');
        if (waiting.length >= max_waiting_calls) throw new Error('too many calls are waiting for the link');
        const id = ++last_id;
        waiting.push({ id, frame: encode({ id, call, value }), resolve, reject });
        sendNext();
      }),
    isOpen: () => !socket.destroyed,
    close: () => void socket.destroy(),
  };
}
