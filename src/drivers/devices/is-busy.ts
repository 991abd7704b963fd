import { open } from 'node:fs/promises';

/**
 * Whether the kernel refuses to open a device file because it is taken. Only one process can open a VFIO
 * group, and it stays taken until all of its devices have been closed and reset.
 */
export function isFileBusy(path: string, flags: number | string = 'r'): Promise<boolean> {
  return open(path, flags).then(
    (handle) => handle.close().then(() => false),
    (error: NodeJS.ErrnoException) => error.code === 'EBUSY',
  );
}
