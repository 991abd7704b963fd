/**
 * Checks the paths of image files, and creates their directories. No path outside the configured directories
 * is ever touched, even through a symbolic link. The storage directory itself is never created. If it is
 * missing, that usually means that a file system is not mounted, and a later mount would hide any disk
 * written there.
 */

import { basename, dirname, join, normalize, relative } from 'node:path';
import { DriverError } from '../../types.ts';
import { type FileStats, filesIn, type StorageFiles } from '../storage-files.ts';
import type { DiskSpec } from '../types.ts';

/** A checked path: BASE/[SUB/]INSTANCE/FILE. */
export interface ImagePath {
  readonly path: string;
  /** The instance's directory. */
  readonly directory: string;
  /** `base` is the storage directory, and `label` is its name in messages. */
  readonly base: string;
  readonly label: string;
  readonly files: StorageFiles;
}

export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

function isInside(base: string, path: string): boolean {
  const way = relative(base, path);
  return way !== '' && way !== '..' && !way.startsWith('../') && !way.startsWith('/');
}

function lstatOrNull(files: StorageFiles, path: string): Promise<FileStats | null> {
  return files.lstat(path).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  });
}

/** Checks the text of the disk's path, without any I/O. */
export function imagePath(disk: DiskSpec, allowed_dirs: readonly string[], label: string): ImagePath {
  const path = disk.logical_id[1];
  const invalid = (expected: string) =>
    new DriverError('invalid', `invalid disk path ${JSON.stringify(path)}: expected ${expected}`);
  if (typeof path !== 'string' || !path.startsWith('/') || normalize(path) !== path || path.includes('\0'))
    throw invalid('an absolute path without ".."');
  const base = allowed_dirs.find((dir) => isInside(dir, path));
  if (base === undefined || ![2, 3].includes(relative(base, path).split('/').length))
    throw invalid(
      `DIRECTORY/[SUB/]INSTANCE/FILE with DIRECTORY one of ${allowed_dirs.join(', ') || '(none configured)'}`,
    );
  if (!basename(path).includes(disk.uuid)) throw invalid(`the disk's uuid ${disk.uuid} in the file name`);
  return { path, directory: dirname(path), base, label, files: filesIn(base) };
}

async function checkBase({ base, label, files }: ImagePath): Promise<void> {
  const stat = await files.stat(base).catch((error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error;
    throw new DriverError('not-found', `${label} "${base}" does not exist`, 'create or mount the directory');
  });
  if (!stat.is_directory) throw new DriverError('invalid', `${label} "${base}" is not a directory`);
}

/**
 * Whether the instance's directory exists. Rejects if it, or a directory between it and the base, is a link.
 */
export async function hasDirectory({ base, directory, files }: ImagePath): Promise<boolean> {
  const stat = await lstatOrNull(files, directory);
  if (stat === null) return false;
  const expected = join(await files.realpath(base), relative(base, directory));
  if (!stat.is_directory || (await files.realpath(directory)) !== expected) {
    throw new DriverError(
      'invalid',
      `"${directory}" is not a plain directory in "${base}"`,
      'remove the symbolic link or file at that path',
    );
  }
  return true;
}

/** Creates the directories from the base downwards, so that nothing is created behind a link. */
export async function makeDirectory(where: ImagePath): Promise<void> {
  const above = dirname(where.directory);
  if (isInside(where.base, above)) {
    await makeDirectory({ ...where, directory: above });
    await where.files.syncDirectory(where.base);
  }
  await where.files.mkdir(where.directory, { mode: 0o750 }).catch((error: unknown) => {
    if (codeOf(error) !== 'EEXIST') throw error;
  });
  if (!(await hasDirectory(where)))
    throw new DriverError('failed', `"${where.directory}" was removed while a disk was being created in it`);
}

export async function removeDirectoryIfEmpty({ directory, files }: ImagePath): Promise<void> {
  try {
    await files.rmdir(directory);
    await files.syncDirectory(dirname(directory));
  } catch (error) {
    // It is no error if the directory still holds other disks of the instance, or is already gone.
    if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(codeOf(error))) throw error;
  }
}

/** The size of the image in bytes; null if it does not exist. Rejects for anything but a regular file. */
export async function imageSize(where: ImagePath): Promise<number | null> {
  await checkBase(where);
  if (!(await hasDirectory(where))) return null;
  const stat = await lstatOrNull(where.files, where.path);
  if (stat === null) return null;
  if (!stat.is_file) throw new DriverError('invalid', `"${where.path}" is not a regular file`);
  return stat.size;
}
