/**
 * Checks whether a mirrored disk's replica that could not be written is worth another attempt at a resync.
 */

import { constants } from 'node:fs';
import { isDiskFull } from '../../errors/disk-full.ts';
import { because } from '../../errors/error-info.ts';
import { bytes_per_mib } from '../../text/quantities.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';

/** With less free space, each attempt would stall the guest and copy almost nothing. */
const least_bytes = 16 * bytes_per_mib;

/** The system's words for the problems other than a full disk, as Node and dd print them. */
const problems: readonly (readonly [RegExp, string])[] = [
  [/read-only/i, 'read-only'],
  [/(input\/output|i\/o) error/i, 'io-error'],
];

/** @param cause The error of a system call or of dd. */
export function unwritable(path: string, cause: Error): DriverError {
  const text = cause.message.replaceAll(path, '');
  const problem = isDiskFull(cause) ? 'no-space' : problems.find(([words]) => words.test(text))?.[1];
  const info = because('replica-unwritable', problem === undefined ? {} : { problem });
  return new DriverError('failed', `"${path}" cannot be written: ${cause.message}`, '', info);
}

/**
 * @throws DriverError if the file cannot be written, or if less than {@link least_bytes} is free and that is
 * too little to fill its holes
 */
export async function checkFreeSpace(path: string): Promise<void> {
  const { access, stat, statfs } = filesFor(path);
  await access(path, constants.W_OK).catch((error: Error) => {
    throw unwritable(path, error);
  });
  const { size, blocks, is_block_device } = await stat(path);
  if (is_block_device) return;
  const { bavail, bsize } = await statfs(path);
  const [missing, free] = [size - 512 * blocks, bavail * bsize];
  if (free < Math.min(missing, least_bytes))
    throw new DriverError(
      'no-space',
      `no room for "${path}": ${Math.floor(free / bytes_per_mib)} MiB are free`,
      'free some space',
      because('replica-unwritable', { problem: 'no-space' }),
    );
}
