/**
 * Ignores a marker that lies below a missing mount. A directory that was a pool before another file system
 * was mounted over it still has its marker, and would pass for the pool whenever that mount fails. The host
 * therefore remembers the mount point on which it has seen each pool.
 */

import { createHash } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createTurns } from '../../../runtime/turns.ts';
import { readJson, writeDurableJson } from '../../process/durable-file.ts';
import { mountOf, underlyingMountOf } from '../mount-info.ts';
import { filesIn } from '../storage-files.ts';
import type { PoolMarkers } from '../types.ts';

interface Seen {
  /** The pool's directory without symbolic links. */
  readonly path: string;
  readonly mount_point: string;
}

const turns = createTurns();
const ownMounts = (): Promise<string> => readFile('/proc/self/mountinfo', 'utf8');

/** @param mountInfo Returns the mount table. */
export function withMountMemory(markers: PoolMarkers, data_dir: string, mountInfo = ownMounts): PoolMarkers {
  const fileOf = (directory: string): string =>
    join(
      data_dir,
      'pool-mounts',
      `${createHash('sha256').update(directory).digest('hex').slice(0, 32)}.json`,
    );

  /** A mount of a directory onto itself is not remembered, because the pool is the same without it. */
  async function look(directory: string): Promise<{ readonly seen: Seen; readonly top_mount: string }> {
    const path = await filesIn(directory).realpath(directory);
    const mounts = await mountInfo();
    return {
      seen: { path, mount_point: underlyingMountOf(mounts, path)?.point ?? '/' },
      top_mount: mountOf(mounts, path)?.point ?? '/',
    };
  }

  async function remember(directory: string, seen: Seen): Promise<void> {
    await mkdir(dirname(fileOf(directory)), { recursive: true, mode: 0o700 });
    await turns.take(directory, () => writeDurableJson(fileOf(directory), seen));
  }

  return {
    ...markers,
    async read(directory) {
      const found = await markers.read(directory);
      if (found.length === 0) return found;
      const { seen, top_mount } = await look(directory);
      // A data directory that is full or damaged must not take the pools away.
      const before = (await readJson(fileOf(directory)).catch(() => null)) as Seen | null;
      const known_depth = before?.path === seen.path ? before.mount_point.length : 0;
      if (seen.mount_point.length > known_depth) await remember(directory, seen).catch(() => undefined);
      return top_mount.length < known_depth ? [] : found;
    },
    async add(directory, marker) {
      await markers.add(directory, marker);
      await remember(directory, (await look(directory)).seen);
    },
  };
}
