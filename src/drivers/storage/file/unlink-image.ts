/**
 * Deletes an image file without waiting until its blocks are free. XFS, Btrfs and ZFS behave so by
 * themselves, whereas ext4 would keep the job, and the locks of its instance, waiting for minutes after a
 * large disk.
 */

import { constants } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ImagePath } from './image-path.ts';

const ext4_magic = 0xef53;
const large_bytes = 1 << 30;
/** If the Raft log is on the same disk, the job's last entries should not queue behind the discards. */
const delay_ms = 500;
/** A pool frees at most one file in the background, so that its other calls still find a thread. */
const freeing = new Map<string, Promise<unknown>>();

/** Resolves when the deleted images of this pool no longer take space. */
export async function spaceFreed({ base }: ImagePath): Promise<void> {
  await freeing.get(base);
}

export async function unlinkImage({ files, path, directory, base }: ImagePath): Promise<void> {
  const is_large = (await files.lstat(path)).blocks * 512 >= large_bytes;
  const is_slow = is_large && (await files.statfs(directory)).type === ext4_magic;
  // The kernel frees the blocks when the last handle is closed, or after a crash at the next mount.
  const handle = is_slow ? await files.open(path, constants.O_RDONLY | constants.O_NOFOLLOW) : null;
  const close = async (): Promise<void> => await handle?.close().catch(() => undefined);
  try {
    await files.rm(path);
    await files.syncDirectory(directory);
  } finally {
    if (handle === null || freeing.has(base)) await close();
    else {
      const freed = sleep(delay_ms).then(close);
      freeing.set(
        base,
        freed.then(() => freeing.delete(base)),
      );
    }
  }
}
