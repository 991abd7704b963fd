/**
 * Creates and removes image files. A file gets its name only when it is complete and synced; a failure leaves
 * nothing.
 */

import { basename, dirname, join } from 'node:path';
import { isDiskFull } from '../../../errors/disk-full.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import {
  codeOf,
  hasDirectory,
  type ImagePath,
  imageSize,
  makeDirectory,
  removeDirectoryIfEmpty,
} from './image-path.ts';
import { spaceFreed, unlinkImage } from './unlink-image.ts';

const max_size_mib = 64 << 20;

export const temporaryPath = ({ directory, path }: ImagePath): string =>
  join(directory, `.${basename(path)}.new`);

export async function checkFreeSpace(where: ImagePath, size_bytes: number): Promise<void> {
  await spaceFreed(where);
  const directory = dirname(where.directory);
  const { bavail, bsize } = await where.files.statfs(directory);
  const free = bavail * bsize;
  if (size_bytes > free) {
    throw new DriverError(
      'no-space',
      `not enough space for a disk of ${size_bytes / bytes_per_mib} MiB: only ${Math.floor(free / bytes_per_mib)} MiB are free in "${directory}"`,
      'free some space, choose another node, or use a smaller disk',
    );
  }
}

/** @param fill writes the complete image to a temporary path */
export async function createImage(
  where: ImagePath,
  size_mib: number,
  fill: (path: string, size_bytes: number) => Promise<void>,
): Promise<void> {
  if (!Number.isInteger(size_mib) || size_mib < 1 || size_mib > max_size_mib) {
    throw new DriverError(
      'invalid',
      `invalid disk size ${size_mib} MiB: expected a whole number from 1 to ${max_size_mib}`,
    );
  }
  const size_bytes = size_mib * bytes_per_mib;
  const present = await imageSize(where);
  if (present === size_bytes) return;
  if (present !== null) {
    throw new DriverError(
      'exists',
      `"${where.path}" already exists with ${present} bytes, not ${size_bytes}`,
      'check what the file contains before you remove it',
    );
  }
  const temporary = temporaryPath(where);
  try {
    await makeDirectory(where);
    await where.files.rm(temporary, { force: true });
    await fill(temporary, size_bytes);
    await where.files.rename(temporary, where.path);
    await where.files.syncDirectory(where.directory);
    await where.files.syncDirectory(dirname(where.directory));
  } catch (error) {
    await where.files.rm(temporary, { force: true });
    await removeDirectoryIfEmpty(where);
    throw creationError(where, size_mib, error);
  }
}

function creationError({ path, base }: ImagePath, size_mib: number, error: unknown): DriverError {
  if (isDiskFull(error))
    return new DriverError('no-space', `not enough space for "${path}"`, 'free some space');
  if (codeOf(error) === 'EFBIG')
    return new DriverError(
      'invalid',
      `disk size ${size_mib} MiB is larger than the file system of "${base}" allows`,
    );
  if (error instanceof DriverError) return error;
  return new DriverError('failed', `cannot create "${path}": ${String(error)}`);
}

/** Also removes what an interrupted creation left, and the instance's directory if it is empty. */
export async function removeImage(where: ImagePath): Promise<void> {
  const present = await imageSize(where);
  if (!(await hasDirectory(where))) return;
  await where.files.rm(temporaryPath(where), { force: true });
  if (present !== null) await unlinkImage(where);
  await removeDirectoryIfEmpty(where);
}
