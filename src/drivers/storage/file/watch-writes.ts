/** Proves from its modification time that an image has not been written. */

import { runCommand } from '../../process/run-command.ts';
import type { ImagePath } from './image-path.ts';

/** Some file systems store times in steps of up to this length. */
const coarse_step_ms = 2_000;

export async function watchImageWrites({ path, files }: ImagePath): Promise<() => Promise<boolean>> {
  const { ino, mtime_ms } = await files.lstat(path);
  if (mtime_ms % 1000 === 0 && Math.abs(Date.now() - mtime_ms) < coarse_step_ms) return async () => false;
  return async () => {
    // A program of its own gets the answer from the kernel's cache, while the pool's queue waits for a write.
    const { stdout } = await runCommand(['stat', '--format=%i %.6Y', '--', path], { timeout_ms: 5_000 });
    const [inode, mtime_s] = stdout.trim().split(' ').map(Number);
    return inode === Number(ino) && Math.abs(mtime_s! * 1000 - mtime_ms) < 0.01;
  };
}
