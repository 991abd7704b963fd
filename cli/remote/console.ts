/** A guest's serial console, through the WebSocket of the remote API. */
import { once } from 'node:events';
import { WebSocket } from 'ws';
import { connectTo } from '../../src/drivers/outbound/request.ts';
import { ApiCallError, type ConsoleStream } from '../../src/node/services/api/api-client.ts';
import type { RemoteConnection } from './connection.ts';
import { credentialHeaders, trustOf } from './settings.ts';

const ping_ms = 3_000;
const silence_ms = 12_000;
const max_frame_bytes = 32 * 1024;
const guest_ended = 4000;
/**
 * The WebSocket close codes that mean that the agent is stopping, the connection broke, or the node has no
 * leader.
 */
const node_failed = [1001, 1006, 4503];

function asStream(socket: WebSocket, onNodeFailed: () => void): ConsoleStream {
  const pings = setInterval(() => socket.ping(), ping_ms);
  const silence = setTimeout(() => socket.terminate(), silence_ms);
  let failure: ApiCallError | null = null;
  socket.on('pong', () => silence.refresh()).on('message', () => silence.refresh());
  const ended = new Promise<void>((resolve) =>
    socket.once('close', (code, reason) => {
      clearInterval(pings);
      clearTimeout(silence);
      const is_lost = node_failed.includes(code);
      if (is_lost) onNodeFailed();
      if (code !== guest_ended)
        failure = new ApiCallError(
          is_lost ? 'unavailable' : 'refused',
          String(reason) || 'the connection to the node was lost',
          '',
        );
      resolve();
    }),
  );
  return {
    write(bytes) {
      for (let at = 0; at < bytes.length; at += max_frame_bytes)
        socket.send(bytes.subarray(at, at + max_frame_bytes));
    },
    onData: (handler) => socket.on('message', (bytes: Buffer) => handler(bytes)).resume(),
    onClose: (handler) => void ended.then(handler),
    close: () => socket.close(),
    failure: () => failure,
  };
}

export async function openConsole(
  remote: RemoteConnection,
  instance: string,
  timeout_ms: number,
): Promise<ConsoleStream> {
  const { origin, settings } = remote;
  const url = new URL(`/skein/v1/instances/${encodeURIComponent(instance)}/console/serial`, origin);
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), timeout_ms);
  try {
    const connection = await connectTo(url, { ...trustOf(settings), signal: late.signal });
    const socket = new WebSocket(url, {
      headers: credentialHeaders(settings),
      createConnection: () => connection,
    });
    // Errors can be ignored, because `close` follows each of them. The socket is paused, so that no output is
    // lost before the caller sets its handler.
    socket.on('error', () => undefined).once('open', () => socket.pause());
    await once(socket, 'open');
    return asStream(socket, () => remote.avoid(origin));
  } catch (error) {
    remote.avoid(origin);
    throw new ApiCallError(
      'unavailable',
      `cannot open the console through ${url.host}: ${(error as Error).message}`,
      'the same command again',
    );
  } finally {
    clearTimeout(timer);
  }
}
