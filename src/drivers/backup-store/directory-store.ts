/** A backup target in a directory of this host, which may be on a share. */

import { constants } from 'node:fs';
import { join } from 'node:path';
import { filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { pathParts } from './file-names.ts';
import type { DirectoryStore, StoredFile } from './types.ts';

const lookup_limit_s = 15;
const calls_at_once = 64;

/** Turns the errors with this code into null. */
const except =
  (code: string) =>
  (error: NodeJS.ErrnoException): null => {
    if (error.code === code) return null;
    throw error;
  };

async function mapBounded<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<readonly R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += calls_at_once)
    results.push(...(await Promise.all(items.slice(at, at + calls_at_once).map(work))));
  return results;
}

export function createDirectoryStore(root: string, timeout_s: number): DirectoryStore {
  const fs = filesIn(root, {
    lookup_ms: Math.min(lookup_limit_s, timeout_s) * 1000,
    work_ms: timeout_s * 1000,
  });
  const pathOf = (folder: string, name = ''): string => join(root, ...pathParts(folder, name));

  /**
   * Returns whether the folder exists. Symbolic links are refused, because anybody who can write to the share
   * could use them to point this host at its own files.
   */
  async function hasFolder(folder: string): Promise<boolean> {
    if ((await fs.stat(root).catch(except('ENOENT'))) === null)
      throw new DriverError(
        'not-found',
        `the directory ${root} does not exist`,
        'check that its share is mounted',
      );
    if (folder === '') return true;
    const stats = await fs.lstat(pathOf(folder)).catch(except('ENOENT'));
    if (stats?.is_directory === false)
      throw new DriverError('invalid', `${pathOf(folder)} is not a directory`);
    return stats !== null;
  }

  async function makeFolder(folder: string): Promise<void> {
    if (await hasFolder(folder)) return;
    await fs.mkdir(pathOf(folder), { mode: 0o700 }).catch(except('EEXIST'));
    await fs.syncDirectory(root);
  }

  async function entries(folder: string) {
    if (!(await hasFolder(folder))) return [];
    const found = await mapBounded(await fs.readdir(pathOf(folder)), async (name) => {
      const stats = await fs.lstat(join(pathOf(folder), name)).catch(except('ENOENT'));
      return stats === null ? [] : [{ name, ...stats }];
    });
    return found.flat();
  }

  return {
    async create() {
      await fs.mkdir(root, { mode: 0o700, recursive: true });
    },
    folders: async () =>
      (await entries('')).flatMap(({ name, is_directory }) => (is_directory ? [name] : [])),
    files: async (folder) =>
      (await entries(folder)).flatMap(({ name, size, is_file }): StoredFile[] =>
        is_file ? [{ name, size_bytes: size }] : [],
      ),
    readTexts: (folder, names) =>
      mapBounded(names, (name) => fs.readFile(pathOf(folder, name)).then(String, except('ENOENT'))),
    async writeText(folder, name, text) {
      await makeFolder(folder);
      const draft = pathOf(folder, `${name}.new`);
      await fs.rm(draft, { force: true });
      await fs.withFile(draft, 'wx', async (file) => {
        await file.write(Buffer.from(text), 0);
        await file.sync();
      });
      await fs.rename(draft, pathOf(folder, name));
      await fs.syncDirectory(pathOf(folder));
    },
    async remove(folder, names) {
      if (names.length === 0 || !(await hasFolder(folder))) return;
      await mapBounded(names, (name) => fs.rm(pathOf(folder, name), { force: true }));
      await fs.syncDirectory(pathOf(folder));
    },
    withReader: (folder, name, use) => use({ kind: 'file', path: pathOf(folder, name) }),
    async withWriter(folder, name, use) {
      await makeFolder(folder);
      const value = await use({ kind: 'file', path: pathOf(folder, name) });
      await fs.syncDirectory(pathOf(folder));
      return value;
    },
    readPiece: (folder, name, offset, length) =>
      fs.withFile(pathOf(folder, name), constants.O_RDONLY | constants.O_NOFOLLOW, (file) =>
        file.read(length, offset),
      ),
    async writePiece(folder, name, offset, bytes) {
      if (offset === 0) await makeFolder(folder);
      const flags = constants.O_WRONLY | constants.O_NOFOLLOW | (offset === 0 ? constants.O_CREAT : 0);
      await fs.withFile(pathOf(folder, name), flags, (file) => file.write(bytes, offset));
    },
    async rename(folder, from, to) {
      await fs.rename(pathOf(folder, from), pathOf(folder, to));
      await fs.syncDirectory(pathOf(folder));
    },
    async space() {
      const { bavail, blocks, bsize } = await fs.statfs(root);
      return { free_bytes: bavail * bsize, total_bytes: blocks * bsize };
    },
    async sync(folder, name) {
      await fs.withFile(pathOf(folder, name), constants.O_WRONLY | constants.O_NOFOLLOW, (file) =>
        file.sync(),
      );
      await fs.syncDirectory(pathOf(folder));
    },
  };
}
