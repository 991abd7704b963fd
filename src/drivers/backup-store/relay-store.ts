/**
 * A backup target in a directory of another node. The agent relays the data between the local child process
 * that reads or writes the backup file (the transfer process) and the connection to that node.
 */

import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { makeSocketDirectory } from './socket-directory.ts';
import { forLater } from './transfer/pipelining.ts';
import type { BackupStore, Endpoint, RemoteDirectory } from './types.ts';

const piece_bytes = 1 << 20;
const pieces_in_flight = 3;
const sync_bytes = 128 << 20;

/**
 * Runs `serve` for the one connection that the transfer process makes. If both sides fail, the error of
 * `serve`, which comes from the target, is reported.
 */
export async function withSocket<T>(
  serve: (socket: Socket) => Promise<void>,
  use: (endpoint: Endpoint) => Promise<T>,
): Promise<T> {
  const directory = await makeSocketDirectory();
  const path = join(directory, 'socket');
  let connection: Socket | undefined;
  let failure: Error | undefined;
  let served = Promise.resolve();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    connection = socket.on('error', () => undefined);
    served = serve(socket)
      .catch((error: NodeJS.ErrnoException) => {
        if (!/^(EPIPE|ECONNRESET|ERR_STREAM_)/.test(error.code ?? '')) failure = error;
      })
      .finally(() => socket.destroy());
  });
  try {
    await once(server.listen(path), 'listening');
    const value = await use({ kind: 'socket', path }).catch((error: Error) =>
      Promise.reject(failure ?? error),
    );
    await served;
    if (failure) throw failure;
    return value;
  } finally {
    connection?.destroy();
    server.close();
    await rm(directory, { recursive: true, force: true });
  }
}

async function* piecesOf(socket: Socket): AsyncGenerator<Buffer> {
  let chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    chunks.push(chunk);
    size += chunk.length;
    if (size < piece_bytes) continue;
    yield Buffer.concat(chunks);
    [chunks, size] = [[], 0];
  }
  if (size > 0) yield Buffer.concat(chunks);
}

export function createRelayStore(remote: RemoteDirectory): BackupStore {
  async function* download(folder: string, name: string): AsyncGenerator<Uint8Array> {
    const ahead: Promise<Uint8Array>[] = [];
    for (let offset = 0; ;) {
      for (; ahead.length < pieces_in_flight; offset += piece_bytes)
        ahead.push(forLater(remote.readPiece(folder, name, offset, piece_bytes)));
      const piece = await ahead.shift()!;
      yield piece;
      if (piece.length < piece_bytes) return;
    }
  }

  async function upload(folder: string, name: string, socket: Socket): Promise<void> {
    const writing: Promise<void>[] = [];
    let [offset, synced] = [0, 0];
    for await (const piece of piecesOf(socket)) {
      writing.push(forLater(remote.writePiece(folder, name, offset, piece)));
      if (offset === 0 || writing.length >= pieces_in_flight) await writing.shift();
      offset += piece.length;
      if (offset - synced < sync_bytes) continue;
      await remote.sync(folder, name);
      synced = offset;
    }
    await Promise.all(writing);
    await remote.sync(folder, name);
  }

  return {
    ...remote,
    withReader: (folder, name, use) => withSocket((socket) => pipeline(download(folder, name), socket), use),
    withWriter: (folder, name, use) => withSocket((socket) => upload(folder, name, socket), use),
  };
}
