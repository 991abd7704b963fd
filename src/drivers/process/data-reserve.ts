/**
 * A reserve of space and inodes in the data directory, for the writes that guests depend on when the file
 * system is full. Each failed write releases only about as much as it needs. If the whole reserve were
 * released at once, the program that filled the file system would take that too. The agent shares the reserve
 * with the host's supervisor process (the keeper), and its files are its only state.
 */

import { mkdir, readdir, rm, stat, statfs, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDiskFull } from '../../errors/disk-full.ts';

const max_bytes = 128 << 20;
const first_piece_bytes = 16 << 10;
const inode_names = Array.from({ length: 64 }, (_, at) => `inode-${at}`);
const max_attempts = 16;

let data_dir: string | null = null;

const inReserve = (name: string): string => join(data_dir!, 'reserve', name);

/** Makes this process use the reserve in that data directory from now on. */
export function useReserveOf(directory: string): void {
  data_dir = directory;
}

interface Usage {
  readonly wanted_bytes: number;
  readonly held_bytes: number;
  /** The free space that may be added to the reserve. It is negative on a full file system. */
  readonly spare_bytes: number;
  readonly free_inodes: number;
  readonly held_inodes: readonly string[];
}

async function measure(): Promise<Usage> {
  const { blocks, bavail, bsize, files, ffree } = await statfs(data_dir!);
  const file = await stat(inReserve('space')).catch(() => null);
  const wanted_bytes = Math.min(max_bytes, Math.floor(blocks / 16) * bsize);
  return {
    wanted_bytes,
    // Two releases at the same time can leave a hole at the end of the file, which holds no space.
    held_bytes: file ? Math.min(file.size, file.blocks * 512) : 0,
    spare_bytes: bavail * bsize - wanted_bytes / 4,
    free_inodes: files === 0 ? Number.POSITIVE_INFINITY : ffree,
    held_inodes: (await readdir(inReserve('')).catch(() => [])).filter((name) => inode_names.includes(name)),
  };
}

/** Releases space or an inode from the reserve. Resolves with false if nothing is left that would help. */
async function release(bytes: number): Promise<boolean> {
  const { held_bytes, spare_bytes, free_inodes, held_inodes } = await measure();
  const lacks_inodes = free_inodes < 4;
  const inode = lacks_inodes ? held_inodes[0] : undefined;
  if (inode !== undefined) await rm(inReserve(inode), { force: true });
  if (held_bytes === 0 || (lacks_inodes && spare_bytes > 0)) return inode !== undefined;
  await truncate(inReserve('space'), Math.max(0, held_bytes - bytes));
  return true;
}

/**
 * Runs `write`. While it fails because the disk is full, growing pieces of the reserve are released and it is
 * retried. `write` must write all of its data again each time, because a repeated sync alone can succeed
 * although the data was lost.
 */
export async function withReserve<T>(path: string, write: () => Promise<T>): Promise<T> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await write();
    } catch (error) {
      const may_draw = data_dir !== null && join(path, '/').startsWith(join(data_dir, '/'));
      if (!may_draw || !isDiskFull(error) || attempt === max_attempts) throw error;
      if (!(await release(first_piece_bytes * 2 ** attempt).catch(() => false))) throw error;
    }
  }
}

/** Creates or refills the reserve, as far as there is space. */
export async function fillReserve(
  allocate: (path: string, bytes: number) => Promise<unknown>,
): Promise<void> {
  const { wanted_bytes, held_bytes, spare_bytes, free_inodes, held_inodes } = await measure();
  if (spare_bytes <= 0 || free_inodes < 2 * inode_names.length) return;
  if (held_bytes < wanted_bytes) {
    await mkdir(inReserve(''), { recursive: true, mode: 0o700 });
    await writeFile(inReserve('space'), '', { flag: 'a', mode: 0o600 });
    await allocate(inReserve('space'), Math.min(wanted_bytes, held_bytes + Math.ceil(spare_bytes)));
  }
  for (const name of inode_names)
    if (!held_inodes.includes(name)) await writeFile(inReserve(name), '', { mode: 0o600 });
}

/**
 * Whether the file system is full and a quarter of the reserve is gone. The rest is for moving the guests
 * away.
 */
export async function isReserveRunningOut(): Promise<boolean> {
  if (data_dir === null) return false;
  const { wanted_bytes, held_bytes, spare_bytes, free_inodes, held_inodes } = await measure();
  return (
    (spare_bytes <= 0 && held_bytes < 0.75 * wanted_bytes) ||
    free_inodes + held_inodes.length < 0.75 * inode_names.length
  );
}
