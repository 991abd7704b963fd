import { DriverError } from '../types.ts';

const max_socket_path_bytes = 107;

/** Returns `path`, or throws if it is too long for a unix socket. */
export function checkSocketPath(path: string): string {
  const length = Buffer.byteLength(path);
  if (length <= max_socket_path_bytes) return path;
  throw new DriverError(
    'invalid',
    `the socket path ${path} is too long: ${length} bytes, expected at most ${max_socket_path_bytes}`,
    'choose a shorter run directory',
  );
}

/** The socket for a guest's flushes, given that for its writes. It is null if its path would be too long. */
export function flushSocketOf(socket: string): string | null {
  return Buffer.byteLength(socket) + 2 <= max_socket_path_bytes ? `${socket}.f` : null;
}

/** The file in which the gate records the ranges that a disk's secondary has not synced. */
export const unsyncedFileOf = (socket: string): string => `${socket}.unsynced`;
