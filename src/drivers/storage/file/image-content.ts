/**
 * Fills a new image file before it gets its final name. The file is created empty, as a copy of another
 * image, or as a hard link to an existing file. It is complete and on stable storage when these functions
 * resolve.
 */
import { constants } from 'node:fs';
import { fillFile } from '../copy/file-target.ts';
import { withSource } from '../copy/reader.ts';
import { needReserve } from '../space-reserve.ts';
import { filesFor } from '../storage-files.ts';
import type { DiskAccess, DiskCopyOptions } from '../types.ts';

const new_file = constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY | constants.O_NOFOLLOW;

function growAndSync(path: string, flags: number, size_bytes: number): Promise<void> {
  return filesFor(path).withFile(path, flags, async (file) => {
    await file.grow(size_bytes);
    await file.sync();
  });
}

/** Creates a sparse file that reads as zeros. */
export function makeEmpty(path: string, size_bytes: number): Promise<void> {
  return growAndSync(path, new_file, size_bytes);
}

/**
 * Creates `path` as a hard link to `source`, and extends the file if it is smaller than `size_bytes`. Returns
 * false if the paths are on different file systems, or if the file system has no hard links.
 */
export async function takeOver(path: string, source: string, size_bytes: number): Promise<boolean> {
  // Access the source first, so that if its storage hangs, the hang is not blamed on the target's directory.
  await filesFor(source).statfs(source);
  try {
    await filesFor(path).link(source, path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? '';
    if (['EXDEV', 'EPERM', 'EOPNOTSUPP', 'ENOSYS', 'EMLINK'].includes(code)) return false;
    throw error;
  }
  await growAndSync(path, constants.O_WRONLY | constants.O_NOFOLLOW, size_bytes);
  return true;
}

/**
 * Copies `source` into a new sparse file, in which blocks of zeros take no space. Rejects when `signal` is
 * aborted.
 */
export async function copyBytes(
  path: string,
  source: DiskAccess,
  size_bytes: number,
  { keeps_reserve, ...options }: DiskCopyOptions,
): Promise<void> {
  await withSource(source, options.signal, (from) =>
    filesFor(path).withFile(path, new_file, async (to) => {
      const reserve = keeps_reserve && { beforeWrite: (bytes: number) => needReserve(path, bytes) };
      await to.grow(size_bytes);
      await fillFile(to, from, size_bytes, { ...options, ...reserve, zeroed: true });
    }),
  );
}
