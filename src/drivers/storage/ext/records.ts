/**
 * What this host must remember about a provider's volumes across restarts, because a provider cannot be
 * asked.
 */

import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';

/** `attached` holds the device, if it is known. `new` means that the creation is not complete. */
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
