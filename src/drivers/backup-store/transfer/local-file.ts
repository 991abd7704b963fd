/**
 * Reads or writes a file of this host from beginning to end. Shared buffers bypass the page cache where that
 * is possible, because filling the cache takes as much CPU time as hashing does.
 */

import { constants } from 'node:fs';
import { type FileHandle, open, statfs } from 'node:fs/promises';
import { isShared } from '../../storage/shared-buffer.ts';
import { Flusher } from './pipelining.ts';
import type { Sink, Source } from './types.ts';

/**
 * The file systems on which direct I/O is used, with their magic numbers. Other file systems need the page
 * cache, for example to hide network latency or to compress.
 */
const direct_file_systems = { ext4: 0xef53, xfs: 0x5846_5342 } as const;

/**
 * Opens the same file again for direct I/O, even if its name has been replaced. Resolves with null if the
 * page cache should be used instead.
 */
async function reopenDirect(file: FileHandle, flags: number): Promise<FileHandle | null> {
  const path = `/proc/self/fd/${file.fd}`;
  try {
    const { type } = await statfs(path);
    if (!Object.values<number>(direct_file_systems).includes(type)) return null;
    return await open(path, flags | constants.O_DIRECT);
  } catch {
    return null;
  }
}

/** Whether another program should use direct I/O for this file. False if it cannot be opened. */
export async function prefersDirect(path: string): Promise<boolean> {
  const file = await open(path).catch(() => null);
  const direct = file && (await reopenDirect(file, constants.O_RDONLY));
  await direct?.close();
  await file?.close();
  return direct !== null;
}

/**
 * Tries a request with direct I/O. If the kernel refuses it because it is not aligned for the device, it is
 * repeated through the page cache.
 */
async function preferDirect<T>(
  direct: FileHandle | null,
  cached: FileHandle,
  request: (file: FileHandle) => Promise<T>,
): Promise<T> {
  try {
    if (direct !== null) return await request(direct);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error;
  }
  return request(cached);
}

/** The file must not exist yet. */
export async function openFileSink(path: string): Promise<Sink> {
  const cached = await open(path, 'wx', 0o600);
  const direct = await reopenDirect(cached, constants.O_WRONLY);
  const flusher = new Flusher(() => cached.datasync());
  let position = 0;
  return {
    async write(bytes) {
      for (let done = 0; done < bytes.length;) {
        const { bytesWritten } = await preferDirect(isShared(bytes) ? direct : null, cached, (file) =>
          file.write(bytes, done, bytes.length - done, position),
        );
        done += bytesWritten;
        position += bytesWritten;
      }
      await flusher.wrote(bytes.length);
    },
    async end() {
      await flusher.finish();
      await direct?.close();
      await cached.close();
      return null;
    },
  };
}

/** A symbolic link is refused. */
export async function openFileSource(path: string): Promise<Source> {
  const cached = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
  const direct = await reopenDirect(cached, constants.O_RDONLY);
  let position = 0;
  return {
    async read(into) {
      let filled = 0;
      while (filled < into.length) {
        const { bytesRead } = await preferDirect(isShared(into) ? direct : null, cached, (file) =>
          file.read(into, filled, into.length - filled, position),
        );
        if (bytesRead === 0) break;
        filled += bytesRead;
        position += bytesRead;
      }
      return filled;
    },
    async close() {
      await direct?.close();
      await cached.close();
    },
  };
}
