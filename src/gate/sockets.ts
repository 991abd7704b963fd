/** What both roles do with sockets. */
import { existsSync, statSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import type { Server, Socket } from 'node:net';
import { FrameReader, joinFrames } from '../runtime/frame-reader.ts';
import { gate_limits } from './limits.ts';
import { encodeObject, parseObject } from './preamble.ts';

/**
 * Writes what may pass, in one piece; whoever it comes from waits until `to` has taken it (`resumeOnDrain`). A chunk that
 * passes as it is is not copied.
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
 * The one frame that the peer sends now. Leaves the socket paused, without listeners, and nothing read. Rejects when
 * more than that frame comes, or the socket ends; a time limit is the caller's.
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
 * Listens on a descriptor that a supervisor holds, or makes the socket at `path`, in place of one that was left.
 * @param onError for what goes wrong later (no descriptors left, say): it costs the connection concerned.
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

/** As {@link listenUnix}; a socket that is made here is sent to the keeper, if that started us, to outlive us. */
export async function listenHeld(
  server: Server,
  path: string,
  fd: number | undefined,
  onError: (error: Error) => void,
): Promise<void> {
  // Its disk may have been forgotten since we were given it.
  const held = existsSync(path) ? fd : undefined;
  await listenUnix(server, path, held, onError);
  if (held !== undefined) return;
  // Sent a server, Node would accept connections over there too.
  const { _handle: handle } = server as unknown as { readonly _handle: Server };
  process.send?.({ path, inode: statSync(path).ino }, handle, {}, (error) => {
    if (error !== null) onError(error);
  });
}

/** Resolves when the socket is closed; a socket that was destroyed says nothing more. */
export function closed(socket: Socket): Promise<void> {
  return socket.closed ? Promise.resolve() : new Promise((resolve) => socket.once('close', () => resolve()));
}
