/**
 * Writes the files of an export (a local backup of an instance) while another host sends them. The files stay
 * open, so a late write for an abandoned attempt cannot reach the files of the next attempt.
 */

import { dirname, join } from 'node:path';
import { isZero } from '../storage/data-extents.ts';
import type { StorageFiles } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import type { Draft } from './types.ts';

/**
 * A file is synced after this many bytes. Gigabytes of unwritten data would delay the writes of the Raft log,
 * which may be on the same file system.
 */
const sync_every_bytes = 64 << 20;
const most_reserve_bytes = 512 << 20;
const reserve_share = 0.02;

export function createDraft(files: StorageFiles, dir: string): Draft & { close(): Promise<void> } {
  const opened = new Map<string, ReturnType<StorageFiles['open']>>();
  let unsynced_bytes = sync_every_bytes;
  let closed = false;

  function fileOf(name: string): ReturnType<StorageFiles['open']> {
    if (closed) throw new DriverError('failed', 'the export was abandoned');
    if (!/^\w[\w-]*$/.test(name))
      throw new DriverError('invalid', `invalid dump name ${JSON.stringify(name)}`);
    if (!opened.has(name)) opened.set(name, files.open(join(dir, name), 'wx'));
    return opened.get(name)!;
  }

  async function needSpace(): Promise<void> {
    const { blocks, bavail, bsize } = await files.statfs(dir);
    const reserve_bytes = Math.min(most_reserve_bytes, blocks * bsize * reserve_share);
    if (bavail * bsize < reserve_bytes + sync_every_bytes)
      throw new DriverError(
        'no-space',
        `${dirname(dir)} is nearly full`,
        'remove old exports, or use another node',
      );
  }

  return {
    async write(name, offset, bytes) {
      const file = await fileOf(name);
      if (isZero(bytes)) return;
      if (unsynced_bytes >= sync_every_bytes) {
        unsynced_bytes = 0;
        await file.sync();
        await needSpace();
      }
      unsynced_bytes += bytes.length;
      await file.write(bytes, offset);
    },
    async finish(name, size_bytes) {
      const file = await fileOf(name);
      await file.grow(size_bytes);
      await file.sync();
      for (const each of [dir, dirname(dir)]) await files.syncDirectory(each);
    },
    async close() {
      closed = true;
      await Promise.allSettled([...opened.values()].map(async (file) => (await file).close()));
    },
  };
}
