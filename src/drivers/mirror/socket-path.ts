import { DriverError } from '../types.ts';
import { max_socket_path_bytes } from './gate/disk-files.ts';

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
