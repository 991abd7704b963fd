/** Reads an export of an NBD server on this host, such as the capture of a running guest's disk. */

import { once } from 'node:events';
import { connect } from 'node:net';
import { DriverError } from '../../types.ts';
import { type NbdClient, nbdClient } from './nbd-client.ts';

const local_export = /^nbd\+unix:\/\/\/([^?]*)\?socket=(.+)$/;
const request_timeout_ms = 120_000;

/** Resolves to null for any other kind of URI. */
export async function openLocalExport(
  uri: string,
  signal: AbortSignal,
): Promise<(Pick<NbdClient, 'size_bytes' | 'read'> & { close(): void }) | null> {
  const [, name, path] = local_export.exec(uri) ?? [];
  if (path === undefined) return null;
  // A failure reaches the caller through the call that is waiting, or through the next one.
  const socket = connect({ path, signal }).on('error', () => undefined);
  function limited<T>(work: Promise<T>): Promise<T> {
    const late = new DriverError('timeout', `${uri} did not answer within ${request_timeout_ms / 1000} s`);
    const timer = setTimeout(() => socket.destroy(late), request_timeout_ms);
    return work.finally(() => clearTimeout(timer));
  }
  try {
    const { size_bytes, read } = await limited(once(socket, 'connect').then(() => nbdClient(socket, name)));
    return {
      size_bytes,
      read: (length, offset) => limited(read(length, offset)),
      close: () => socket.destroy(),
    };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
