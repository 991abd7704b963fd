/** The private directory that holds a guest's disks on their way. It outlives an interrupted import. */

import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Store } from '../../../src/config/storage/import-stores.ts';
import { fileSystemId } from '../../../src/drivers/storage/file-system-id.ts';
import { realPlace } from '../../../src/drivers/storage/mount-info.ts';
import { reserveOf } from '../../../src/drivers/storage/reserve-size.ts';
import { bytes_per_mib } from '../../../src/text/quantities.ts';
import { ImportError } from '../types.ts';

export interface Staging extends Disposable {
  readonly dir: string;
  /** The space that the copied data takes. */
  usedBytes(): number;
  clear(): void;
}

export const mibText = (bytes: number): string => `${Math.ceil(bytes / bytes_per_mib)} MiB`;

export function allocatedBytes(path: string): number {
  const stats = fs.lstatSync(path);
  if (!stats.isDirectory()) return stats.blocks * 512;
  return fs.readdirSync(path).reduce((sum, name) => sum + allocatedBytes(join(path, name)), 0);
}

/** A reserve stays free, because guests and the Raft log may be on the same file system. */
export function spareBytes(dir: string): number {
  const { bavail, blocks, bsize } = fs.statfsSync(dir);
  return Math.max(0, Math.floor(bavail * bsize - reserveOf(blocks * bsize)));
}

export function storeOf(dir: string): Store {
  const { bavail, blocks, bsize } = fs.statfsSync(dir);
  const { space_id } = realPlace(fs.readFileSync('/proc/self/mountinfo', 'utf8'), fs.realpathSync(dir));
  const inMib = (bytes: number): number => Math.floor(bytes / bytes_per_mib);
  return {
    space: fileSystemId(space_id),
    label: dir,
    free_mib: inMib(bavail * bsize),
    total_mib: inMib(blocks * bsize),
    reserve_mib: inMib(reserveOf(blocks * bsize)),
  };
}

export function needSpace(dir: string, bytes: number): void {
  const spare = spareBytes(dir);
  if (spare < bytes)
    throw new ImportError(
      `the copy needs another ${mibText(bytes)} in ${dir}, where only ${mibText(spare)} can be spared`,
      'free some space, or use --temp-dir with a directory on larger storage',
    );
}

/** Returns null for a record that is missing or was torn by a crash, so that its work is done again. */
export function readRecord<T>(path: string): T | null {
  try {
    return JSON.parse(fs.readFileSync(path, 'utf8')) as T;
  } catch {
    return null;
  }
}

export const writeRecord = (path: string, record: unknown): Promise<void> =>
  fs.promises.writeFile(path, JSON.stringify(record), { flush: true });

/** @param key Identifies the guest, so that the next attempt finds the same directory. */
export function openStaging(parent: string, key: string): Staging {
  const uid = process.getuid?.();
  const dir = join(
    parent,
    `skein-import-${createHash('sha256').update(`${uid} ${key}`).digest('hex').slice(0, 12)}`,
  );
  if (!fs.existsSync(dir)) fs.mkdirSync(dir, { mode: 0o700 });
  // The name is predictable, so another user may have created it.
  const fd = fs.openSync(dir, fs.constants.O_DIRECTORY | fs.constants.O_NOFOLLOW);
  try {
    const stats = fs.fstatSync(fd);
    if (stats.uid !== uid || (stats.mode & 0o077) !== 0)
      throw new ImportError(`${dir} is not private to this user`, 'another --temp-dir');
    // The lock belongs to our descriptor, so it ends with this process.
    if (spawnSync('flock', ['-n', '0'], { stdio: [fd], timeout: 60_000 }).status === 1)
      throw new ImportError('another command is already importing it');
  } catch (error) {
    fs.closeSync(fd);
    throw error;
  }
  return {
    dir,
    usedBytes: () => allocatedBytes(dir),
    clear() {
      for (const name of fs.readdirSync(dir)) fs.rmSync(join(dir, name), { recursive: true });
    },
    [Symbol.dispose]() {
      if (allocatedBytes(dir) === 0) fs.rmSync(dir, { recursive: true });
      fs.closeSync(fd);
    },
  };
}
