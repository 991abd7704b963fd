/**
 * Implements the Raft log's storage on the real file system. A write that fails on a full disk is retried
 * with space from the reserve, which is set aside for that case. Any other failure, and every failed sync, is
 * passed on to the Raft replica.
 */
import { constants, write } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, readFile, rename, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { reserve_file } from '../../../consensus/log/reserve-file.ts';
import type { LogDisk, LogFile } from '../../../consensus/types.ts';
import { withReserve } from '../../../drivers/process/data-reserve.ts';
import { copyDurable, syncDirectory } from '../../../drivers/process/durable-file.ts';

/** @param directory It is created if it does not exist. */
export async function openRealDisk(directory: string): Promise<LogDisk> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const at = (name: string) => join(directory, name);
  return {
    list: () => readdir(directory),
    read: (name) => readFile(at(name)),
    open: async (name) => realFile(at(name), await persist(at(name), () => openReadWrite(at(name)))),
    rename: (from, to) => persist(at(from), () => rename(at(from), at(to))),
    remove: (name) => rm(at(name), { force: true }),
    syncDirectory: () => syncDirectory(directory),
  };
}

/**
 * Runs a write, and retries it with the data directory's reserve if the disk is full. The Raft log's own
 * reserve file is excluded: it is the last resort, and must not be rebuilt from the other reserve.
 */
function persist<T>(path: string, act: () => Promise<T>): Promise<T> {
  return basename(path).startsWith(reserve_file) ? act() : withReserve(path, act);
}

async function openReadWrite(path: string): Promise<FileHandle> {
  try {
    return await open(path, 'r+', 0o600);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return open(path, 'w+', 0o600);
  }
}

function realFile(path: string, handle: FileHandle): LogFile {
  /**
   * A second descriptor for durable writes, because O_DSYNC cannot be chosen for each write. Only the log's
   * segment files need it.
   */
  let durable: FileHandle | null = null;
  return {
    write: (offset, bytes) => persist(path, () => writeAll(handle, offset, bytes)),
    async writeDurable(offset, bytes) {
      durable ??= await open(path, constants.O_WRONLY | constants.O_DSYNC);
      await persist(path, () => writeAll(durable!, offset, bytes));
    },
    truncate: (size) => handle.truncate(size),
    sync: () => handle.datasync(),
    async close() {
      await Promise.all([handle.close(), durable?.close()]);
    },
  };
}

/** Uses a callback, because `FileHandle.write` takes several promises for each call. */
function writeAll({ fd }: FileHandle, offset: number, bytes: Uint8Array): Promise<void> {
  return new Promise((resolve, reject) => {
    const writeFrom = (done: number): void =>
      write(fd, bytes, done, bytes.length - done, offset + done, (error, count) => {
        if (error !== null) reject(error);
        else if (done + count < bytes.length) writeFrom(done + count);
        else resolve();
      });
    writeFrom(0);
  });
}

/**
 * Returns the first numbered path that is unused. Old state is kept under such paths, so that an
 * administrator can still inspect it.
 */
async function unusedPath(directory: string, nameOf: (n: number) => string): Promise<string> {
  const taken = await readdir(directory);
  let n = 1;
  while (taken.includes(nameOf(n))) n += 1;
  return join(directory, nameOf(n));
}

/**
 * Moves a damaged state image into the directory of the Raft log. Both are deleted when this host rejoins.
 */
export async function setImageAside(data_dir: string): Promise<void> {
  const log_dir = join(data_dir, 'log');
  await rename(join(data_dir, 'state'), await unusedPath(log_dir, (n) => `damaged-${n}-state`));
  await syncDirectory(log_dir);
  await syncDirectory(data_dir);
}

/** Copies the Raft log, the state, the journal and `member.json`, and returns the path of the copy. */
export async function keepCopy(data_dir: string, name: string): Promise<string> {
  const to = await unusedPath(data_dir, (n) => `${name}-${n}`);
  await copyDurable(data_dir, ['log', 'state', 'journal', 'member.json'], to);
  return to;
}
