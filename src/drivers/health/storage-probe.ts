/**
 * Tests whether a storage directory works by writing to it. The mount table is not enough, because it does
 * not show that a file server or a disk has failed.
 */

import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { isDiskFull } from '../../errors/disk-full.ts';
import { createQueue } from '../../runtime/turns.ts';
import { quotaOf } from '../storage/directory-quota.ts';
import { directorySpace, noteTestWrite } from '../storage/directory-space.ts';
import { realPlace } from '../storage/mount-info.ts';
import { isOnRootFileSystem } from '../storage/root-file-system.ts';
import { filesIn, isHanging, type OpenFile, type StorageFiles } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { orderAfterMounts, runsAsService } from './mount-order.ts';
import { probe_file_prefix, type StorageProbe } from './types.ts';

const write_timeout_ms = 30_000;
/**
 * Linux's O_TMPFILE. It creates a file without a name, which is invisible and is not left behind by a crash.
 */
const unnamed_file = 0o20000000 | constants.O_DIRECTORY | constants.O_WRONLY;
/**
 * The test write that is under way in each directory. Callers share it, so that writes do not pile up behind
 * one that hangs.
 */
const writes = new Map<string, Promise<void>>();
/** Writes in this process run one after the other, so that they occupy at most one thread of Node's pool. */
const own_writes = createQueue();
const content = Buffer.from('Skein tests this directory. The file may be removed.\n');

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

async function fill(file: OpenFile): Promise<void> {
  await file.write(content, 0);
  await file.sync();
}

async function withMarker<T>(directory: string, use: (name: string) => Promise<T>): Promise<T> {
  const files = filesIn(directory);
  const name = `${probe_file_prefix}${randomUUID()}`;
  const path = join(directory, name);
  const is_local = await isOnRootFileSystem(directory);
  try {
    await (is_local ? writeLocally(path, 'wx') : files.withFile(path, 'wx', fill));
    return await use(name);
  } finally {
    // Ignore a failure to remove the test file. It must not hide an earlier error, and a leftover file does
    // no harm.
    await (is_local ? rm : files.rm)(path, { force: true }).catch(() => undefined);
  }
}

/**
 * Writes an unnamed test file. Other file systems may hang, so they are accessed through a helper process
 * (`filesIn`). The root file system is written directly, so that an idle node does not need that process.
 */
async function writeUnnamed(directory: string): Promise<void> {
  if (!(await isOnRootFileSystem(directory)))
    return await filesIn(directory).withFile(directory, unnamed_file, fill);
  await writeLocally(directory, unnamed_file);
}

async function writeLocally(path: string, flag: number | string): Promise<void> {
  await own_writes.take(() => writeFile(path, content, { flag, mode: 0o600, flush: true }));
}

async function write(directory: string): Promise<void> {
  await filesIn(directory).statfs(directory);
  try {
    await writeUnnamed(directory);
  } catch (error) {
    // NFS and most FUSE file systems have no unnamed files.
    if (!['ENOTSUP', 'EOPNOTSUPP', 'EISDIR'].includes(codeOf(error))) throw error;
    await withMarker(directory, async () => undefined);
  }
}

/**
 * Writes and syncs a small file in `directory`. Rejects as `node:fs` does, or with a DriverError `timeout`.
 */
export function tryWrite(directory: string): Promise<void> {
  const written = writes.get(directory) ?? write(directory).finally(() => writes.delete(directory));
  writes.set(directory, written);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new DriverError('timeout', `a write in "${directory}" has not finished`)),
      write_timeout_ms,
    );
    written.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

function withoutLinks(files: StorageFiles, path: string): Promise<string> {
  return files.realpath(path).catch(async (error: unknown) => {
    if (codeOf(error) !== 'ENOENT') throw error;
    return join(await withoutLinks(files, dirname(path)), basename(path));
  });
}

export const storage_probe: StorageProbe = {
  async locate(directory) {
    const path = await withoutLinks(filesIn(directory), directory);
    return realPlace(await readFile('/proc/self/mountinfo', 'utf8'), path);
  },
  async quotaOf(directory) {
    const files = filesIn(directory);
    const path = await withoutLinks(files, directory);
    return await quotaOf(
      await readFile('/proc/self/mountinfo', 'utf8'),
      path,
      async (each) => (await directorySpace(each === path ? directory : each, files)).free_mib,
    );
  },
  async keepMounted(directories) {
    if (!(await runsAsService())) return;
    const targets = await Promise.all(
      directories.map((each) => withoutLinks(filesIn(each), each).catch(() => each)),
    );
    await orderAfterMounts([...directories, ...targets]);
  },
  async problemOf(directory) {
    try {
      await tryWrite(directory);
      noteTestWrite(directory, false);
      return null;
    } catch (error) {
      const is_full = isDiskFull(error);
      noteTestWrite(directory, is_full);
      // A full file system is not a problem for this test, because the report of the free space shows it.
      if (is_full) return null;
      if (isHanging(error)) return { kind: 'hangs', text: 'does not answer: check its file server or disk' };
      const code = codeOf(error);
      if (code === 'ENOENT') return { kind: 'missing', text: 'does not exist: create or mount it' };
      const next =
        code === 'EACCES' ? 'on NFS, export it with no_root_squash' : 'check its mount and the kernel log';
      return { kind: 'fails', text: `cannot be written (${code || (error as Error).message}): ${next}` };
    }
  },
  withMarker,
  async removeTestFile(directory, path) {
    if (!basename(path).startsWith(probe_file_prefix))
      throw new DriverError('invalid', `${JSON.stringify(path)}: expected the path of a test file`);
    await filesIn(directory).rm(path, { force: true });
  },
  async hasMarker(directory, name) {
    if (!name.startsWith(probe_file_prefix) || name.includes('/'))
      throw new DriverError('invalid', `${JSON.stringify(name)}: expected the name of a marker file`);
    try {
      await filesIn(directory).access(join(directory, name));
      return true;
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return false;
      throw error;
    }
  },
};
