/**
 * Durable records of the state of external storage volumes on this host. They are needed across restarts,
 * because a provider has no script to query that state.
 */

import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * The kinds of record. An `attached` record means that the volume is attached here, and holds its device path
 * once that is known. A `new` record means that the volume's creation is not complete.
 */
type Kind = 'attached' | 'new';

export interface Records {
  /** null if there is no such record. */
  get(volume: string, kind: Kind): Promise<string | null>;
  set(volume: string, kind: Kind, text?: string): Promise<void>;
  delete(volume: string, kind: Kind): Promise<void>;
}

export function createRecords(directory: string): Records {
  const pathOf = (volume: string, kind: Kind): string =>
    join(directory, `${encodeURIComponent(volume)}.${kind}`);

  async function syncDirectory(): Promise<void> {
    await using handle = await open(directory, 'r');
    await handle.sync();
  }

  const get: Records['get'] = (volume, kind) =>
    readFile(pathOf(volume, kind), 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });

  return {
    get,
    async set(volume, kind, text = '') {
      if ((await get(volume, kind)) === text) return;
      await mkdir(directory, { recursive: true, mode: 0o700 });
      await using file = await open(pathOf(volume, kind), 'w', 0o600);
      await file.writeFile(text);
      await syncDirectory();
    },
    async delete(volume, kind) {
      if ((await get(volume, kind)) === null) return;
      await rm(pathOf(volume, kind), { force: true });
      await syncDirectory();
    },
  };
}
