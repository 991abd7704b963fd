/**
 * Passes extracted data over a Unix socket to the command line, which writes the output file. The agent must
 * not write it, because the file may be on a network share that hangs.
 */

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { addAbortSignal } from 'node:stream';
import type { Sink } from './guestfish.ts';

const connect_timeout_ms = 30_000;

export async function withDataSocket<T>(
  directory: string,
  signal: AbortSignal,
  offer: (path: string) => void,
  send: (sink: Sink) => Promise<T>,
): Promise<T> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const path = join(directory, randomBytes(4).toString('hex'));
  const server = createServer();
  const timer = setTimeout(
    () => server.emit('error', new Error(`the command did not connect to ${path}; run it on this node`)),
    connect_timeout_ms,
  );
  server.listen(path, () => offer(path));
  const [socket] = (await once(server, 'connection', { signal }).finally(() => {
    clearTimeout(timer);
    server.close();
  })) as [Socket];
  // Each write reports its own error.
  addAbortSignal(signal, socket).on('error', () => undefined);
  const write: Sink = (bytes) =>
    new Promise((resolve, reject) => socket.write(bytes, (error) => (error ? reject(error) : resolve())));
  return send(write).finally(() => socket.destroy());
}
