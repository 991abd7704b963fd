/**
 * Helpers for all storage drivers whose volumes are block devices. Unlike a new file, a new device may
 * contain earlier data. It may also be larger than its disk, because storage is allocated in whole extents.
 */

import { constants } from 'node:fs';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { type FillOptions, fillFile } from './copy/file-target.ts';
import { withSource } from './copy/reader.ts';
import { filesFor } from './storage-files.ts';
import type { DiskAccess, DiskSpec, WriteFence } from './types.ts';
import type { WithVolume } from './volume-io.ts';

/** Each command zeroes this much, so that one time limit fits every size of disk. */
const zeroing_bytes = 1 << 30;
const zeroing_timeout_ms = 300_000;

/**
 * Resolves links such as /dev/VG/LV. Rejects for anything but a block device, so that no file in /dev is ever
 * written.
 */
export async function deviceNode(path: string): Promise<string> {
  const files = filesFor(path);
  const node = await files.realpath(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
    throw new DriverError('not-found', `block device "${path}" does not exist or is not active`);
  });
  if (!(await files.stat(node)).is_block_device)
    throw new DriverError('invalid', `"${path}" is not a block device`);
  return node;
}

/**
 * Returns the function with which `createVolumeIo` and `withFencedWrites` open a disk's device. It runs for
 * every read and write, so `pathOf` must be cheap.
 */
export function withBlockDevice(pathOf: (disk: DiskSpec) => string | Promise<string>): WithVolume {
  return async (disk, flags, use) => {
    const path = await pathOf(disk);
    const node = await deviceNode(path);
    return filesFor(path).withFile(node, flags, (file) => use(file, node));
  };
}

/**
 * Durably zeroes a range, given in bytes that are multiples of the sector size. A guest may have the device
 * open.
 */
export async function zeroRange(
  path: string,
  offset: number,
  length: number,
  signal?: AbortSignal,
  admit?: WriteFence['admit'],
): Promise<void> {
  const node = await deviceNode(path);
  await filesFor(path).withFile(node, constants.O_RDWR, async (device) => {
    const end = offset + length;
    // blkdiscard would silently stop at the end of the device.
    if (length > 0 && (await device.read(1, end - 1)).length === 0) throw tooSmall(path, end);
    for (let at = offset; at < end; at += zeroing_bytes) {
      signal?.throwIfAborted();
      const range = ['--offset', String(at), '--length', String(Math.min(zeroing_bytes, end - at))];
      await runCommand(['blkdiscard', '--zeroout', '--force', ...range, node], {
        timeout_ms: zeroing_timeout_ms,
        admit,
        ...(signal && { signal }),
      });
    }
    await device.sync();
  });
}

/**
 * Durably overwrites the first `size_bytes` of the device with `source`, and with zeros where the source is
 * shorter. The rest of a larger device stays as it is: see {@link zeroRange}.
 */
export async function copyToDevice(
  path: string,
  source: DiskAccess,
  size_bytes: number,
  options: FillOptions & { readonly signal: AbortSignal },
): Promise<void> {
  const node = await deviceNode(path);
  await withSource(source, options.signal, (from) =>
    filesFor(path).withFile(node, constants.O_RDWR, async (to) => {
      if ((await to.read(1, size_bytes - 1)).length === 0) throw tooSmall(path, size_bytes);
      await fillFile(to, from, size_bytes, options);
    }),
  );
}

function tooSmall(path: string, size_bytes: number): DriverError {
  return new DriverError('invalid', `block device "${path}" is smaller than ${size_bytes} bytes`);
}
