/**
 * What is in a new image file before it gets its name: nothing, another image's bytes, or that very file.
 * Complete and on stable storage when these resolve.
 */
import { constants } from 'node:fs';
import { withSource } from '../copy-source.ts';
import { needReserve } from '../space-reserve.ts';
import { filesFor } from '../storage-files.ts';
import type { DiskAccess, DiskCopyOptions } from '../types.ts';

const chunk_bytes = 4 << 20;
/** Bytes that may wait in the page cache: more would hold up whoever else writes there. */
const unsynced_bytes = 256 << 20;
const zeros = Buffer.alloc(chunk_bytes);
const new_file = constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY | constants.O_NOFOLLOW;

function growAndSync(path: string, flags: number, size_bytes: number): Promise<void> {
  return filesFor(path).withFile(path, flags, async (file) => {
    await file.grow(size_bytes);
    await file.sync();
  });
}

/** Zeros that take no room. */
export function makeEmpty(path: string, size_bytes: number): Promise<void> {
  return growAndSync(path, new_file, size_bytes);
}

/**
 * `path` becomes another name of the file `source`, made larger if it has less than `size_bytes`. false: they
 * are on different file systems, or this one knows no second names.
 */
export async function takeOver(path: string, source: string, size_bytes: number): Promise<boolean> {
  // If the source hangs, that must not be blamed on the target's directory.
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

/** Blocks of zeros take no room in the copy. Rejects when `signal` is aborted. */
export async function copyBytes(
  path: string,
  source: DiskAccess,
  size_bytes: number,
  { signal, progress, keeps_reserve }: DiskCopyOptions,
): Promise<void> {
  await withSource(source, signal, (from) =>
    filesFor(path).withFile(path, new_file, async (to) => {
      let unsynced = 0;
      for (let at = 0; at < size_bytes; ) {
        signal.throwIfAborted();
        const bytes = await from.read(Math.min(chunk_bytes, size_bytes - at), at);
        // It was to grow and has not yet: what is missing is zeros.
        if (bytes.length === 0) break;
        if (!bytes.equals(zeros.subarray(0, bytes.length))) {
          if (keeps_reserve) await needReserve(path, bytes.length);
          await to.write(bytes, at);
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
