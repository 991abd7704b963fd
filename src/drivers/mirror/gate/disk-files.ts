/**
 * The paths of the files that the disk gate, the process that replicates mirrored disks, keeps beside the
 * socket through which a guest's QEMU writes to a disk.
 */

export const max_socket_path_bytes = 107;

/** The socket for a guest's flushes, given that for its writes. It is null if its path would be too long. */
export function flushSocketOf(socket: string): string | null {
  return Buffer.byteLength(socket) + 2 <= max_socket_path_bytes ? `${socket}.f` : null;
}

/** The file in which the gate records the ranges that a disk's secondary has not synced. */
export const unsyncedFileOf = (socket: string): string => `${socket}.unsynced`;
