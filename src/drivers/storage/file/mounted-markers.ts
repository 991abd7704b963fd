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
import { mountOf } from '../mount-info.ts';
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

  async function look(directory: string): Promise<Seen> {
    const path = await filesIn(directory).realpath(directory);
    return { path, mount_point: mountOf(await mountInfo(), path)?.point ?? '/' };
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
      const now = await look(directory);
      // A data directory that is full or damaged must not take the pools away.
      const before = (await readJson(fileOf(directory)).catch(() => null)) as Seen | null;
      const depth = before?.path === now.path ? now.mount_point.length - before.mount_point.length : 1;
      if (depth > 0) await remember(directory, now).catch(() => undefined);
      return depth < 0 ? [] : found;
    },
    async add(directory, marker) {
      await markers.add(directory, marker);
      await remember(directory, await look(directory));
    },
  };
}
