/**
 * Socket functions that the primary's and the secondary's side of the disk gate share. The gate is the
 * process that replicates the writes of mirrored disks.
 */
import { existsSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Server, Socket } from 'node:net';
import { FrameReader, joinFrames } from '../runtime/frame-reader.ts';
import { gate_limits } from './limits.ts';
import { encodeObject, parseObject } from './preamble.ts';

/**
 * Writes the pieces in one call. If `to` cannot keep up, `from` is paused until `resumeOnDrain` resumes it. A
 * single piece is not copied.
 */
export function forward(pieces: readonly Buffer[], from: Socket, to: Socket): void {
  const [first] = pieces;
  if (first === undefined) return;
  if (!to.write(pieces.length === 1 ? first : Buffer.concat(pieces))) from.pause();
}

export function resumeOnDrain(one: Socket, other: Socket): void {
  one.on('drain', () => other.resume());
  other.on('drain', () => one.resume());
}

export const sendObject = (socket: Socket, value: object): void =>
  void socket.write(joinFrames([encodeObject(value)]));

/**
 * Reads exactly one frame, and leaves the socket paused and without its listeners. It rejects if further
 * bytes arrive with the frame, or if the socket closes. The caller must apply a timeout.
 */
export function receiveObject(socket: Socket): Promise<Readonly<Record<string, unknown>>> {
  return new Promise((resolve, reject) => {
    let received = 0;
    const settle = (act: () => void): void => {
      socket.off('data', onData).off('close', onClose).pause();
      act();
    };
    const reader = new FrameReader(gate_limits.max_frame_bytes, (frame) => {
      reader.stop();
      settle(() => {
        try {
          if (received !== 4 + frame.length) throw new Error('bytes before the preamble was answered');
          resolve(parseObject(frame));
        } catch (error) {
          reject(error as Error);
        }
      });
    });
    const onData = (chunk: Buffer): void => {
      received += chunk.length;
      try {
        reader.push(chunk);
      } catch (error) {
        settle(() => reject(error as Error));
      }
    };
    const onClose = (): void => settle(() => reject(new Error('the peer closed the connection')));
    socket.on('data', onData).on('close', onClose).resume();
  });
}

/**
 * Listens on an inherited descriptor, or else creates the socket at `path` and replaces any stale file there.
 * @param onError gets later errors, such as a lack of descriptors, which affect only one connection
 */
export async function listenUnix(
  server: Server,
  path: string,
  fd: number | undefined,
  onError: (error: Error) => void,
): Promise<void> {
  if (fd === undefined) await rm(path, { force: true });
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(fd === undefined ? { path } : { fd }, () => {
      server.off('error', reject);
      resolve();
    });
  });
  server.on('error', onError);
}

/**
 * Like {@link listenUnix}, but it also passes a new socket to the keeper, the supervisor that started this
 * gate. The socket then stays open while the gate restarts.
 */
export async function listenHeld(
  server: Server,
  path: string,
  fd: number | undefined,
  onError: (error: Error) => void,
): Promise<void> {
  // Use the inherited descriptor only if its socket file still exists. Otherwise the disk was removed after
  // the gate inherited it, and no client could reach that socket.
  const held = existsSync(path) ? fd : undefined;
  await listenUnix(server, path, held, onError);
  if (held !== undefined) return;
  // Only the raw handle is sent. If it were the server object, Node would also accept connections in the
  // keeper.
  const { _handle: handle } = server as unknown as { readonly _handle: Server };
  process.send?.({ path, inode: statSync(path).ino }, handle, {}, (error) => {
    if (error !== null) onError(error);
  });
}

/**
 * Resolves when the socket is closed. It checks first, because a closed socket does not emit the event again.
 */
export function closed(socket: Socket): Promise<void> {
  return socket.closed ? Promise.resolve() : new Promise((resolve) => socket.once('close', () => resolve()));
}
