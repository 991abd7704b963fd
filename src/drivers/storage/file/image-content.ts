/**
 * Fills a new image file before it gets its final name. The file is created empty, as a copy of another
 * image, or as a hard link to an existing file. It is complete and on stable storage when these functions
 * resolve.
 */
import { constants } from 'node:fs';
import { withSource } from '../copy-source.ts';
import { needReserve } from '../space-reserve.ts';
import { filesFor } from '../storage-files.ts';
import type { DiskAccess, DiskCopyOptions } from '../types.ts';

const chunk_bytes = 4 << 20;
/**
 * A copy syncs after this many bytes, because more dirty data in the page cache would stall other writers.
 */
const unsynced_bytes = 256 << 20;
const zeros = Buffer.alloc(chunk_bytes);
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
  { signal, progress, pace, keeps_reserve }: DiskCopyOptions,
): Promise<void> {
  await withSource(source, signal, (from) =>
    filesFor(path).withFile(path, new_file, async (to) => {
      let unsynced = 0;
      for (let at = 0; at < size_bytes; ) {
        signal.throwIfAborted();
        const bytes = await from.read(Math.min(chunk_bytes, size_bytes - at), at);
        // The source is shorter than the disk, because it has not been grown yet. The rest of the copy stays
        // zeros.
        if (bytes.length === 0) break;
        if (!bytes.equals(zeros.subarray(0, bytes.length))) {
          if (keeps_reserve) await needReserve(path, bytes.length);
          await to.write(bytes, at);
          await pace?.(bytes.length);
          unsynced += bytes.length;
        }
        at += bytes.length;
        if (unsynced >= unsynced_bytes) {
          await to.sync();
          unsynced = 0;
        }
        progress(at);
      }
      await to.grow(size_bytes);
      await to.sync();
    }),
  );
}
