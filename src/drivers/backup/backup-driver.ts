/**
 * Backups of instances on this host: for each a directory, DIR/NAME, with an image of every disk and a description. One that is
 * being written is in DIR/.NAME.new; complete, it takes the place of the former one, which is there until then.
 */
import { join } from 'node:path';
import { createImageStore } from '../storage/file/image-file.ts';
import { filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import type { BackupDriver } from './types.ts';

const description_file = 'instance.json';
const settled_ms = 1_000;
const name_rule = /^[a-z0-9][a-z0-9.-]*$/i;

/** @param dir is made when the first backup is */
export function createBackupDriver(dir: string): BackupDriver {
  const { mkdir, readdir, readFile, rename, rm, stat, syncDirectory, withFile } = filesIn(dir);

  async function exists(path: string): Promise<boolean> {
    return (await readText(path)) !== null;
  }

  async function readText(path: string): Promise<string | null> {
    try {
      return (await readFile(path)).toString();
    } catch (error) {
      if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
      throw error;
    }
  }

  function placeOf(name: string): { readonly path: string; readonly fresh: string; readonly former: string } {
    if (!name_rule.test(name))
      throw new DriverError(
        'invalid',
        `invalid backup name ${JSON.stringify(name)}: expected an instance name`,
      );
    return { path: join(dir, name), fresh: join(dir, `.${name}.new`), former: join(dir, `.${name}.old`) };
  }

  /** Whoever died between the two steps of a replacement had the former one aside. */
  async function settle(name: string): Promise<void> {
    const { path, former } = placeOf(name);
    if (!(await exists(join(former, description_file)))) return;
    if (await exists(join(path, description_file))) await rm(former, { recursive: true, force: true });
    else await rename(former, path);
  }

  /** Every backup that comes or goes changes the directory. null: there is none. */
  async function changedAt(): Promise<number | null> {
    try {
      return (await stat(dir)).mtime_ms;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  /** A host may keep thousands, and is asked every few seconds. */
  let listed: { readonly changed_ms: number; readonly names: readonly string[] } | null = null;

  return {
    images: createImageStore(dir),

    imageOf(name, disk_uuid, complete) {
      const { path, fresh } = placeOf(name);
      return ['loop', join(complete ? path : fresh, disk_uuid)];
    },

    async list() {
      const changed_ms = await changedAt();
      if (changed_ms === null) return [];
      if (listed?.changed_ms === changed_ms) return listed.names;
      const entries = await readdir(dir);
      const names = new Set(entries.map((entry) => /^\.(.+)\.old$/.exec(entry)?.[1] ?? entry));
      const found: string[] = [];
      for (const name of names)
        if (name_rule.test(name) && (await this.describe(name)) !== null) found.push(name);
      found.sort();
      // What changes within a tick of the file system's clock may have been missed.
      listed = Date.now() - changed_ms > settled_ms ? { changed_ms, names: found } : null;
      return found;
    },

    async describe(name) {
      await settle(name);
      return readText(join(placeOf(name).path, description_file));
    },

    async begin(name) {
      await settle(name);
      const { fresh } = placeOf(name);
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await rm(fresh, { recursive: true, force: true });
      await mkdir(fresh, { mode: 0o700 });
    },

    async complete(name, description) {
      const { path, fresh, former } = placeOf(name);
      await withFile(join(fresh, description_file), 'w', async (file) => {
        await file.write(Buffer.from(description), 0);
        await file.sync();
      });
      await syncDirectory(fresh);
      if (await exists(join(path, description_file))) await rename(path, former);
      // Not a complete one.
      else await rm(path, { recursive: true, force: true });
      await rename(fresh, path);
      await syncDirectory(dir);
      await rm(former, { recursive: true, force: true });
    },

    async remove(name) {
      const was_there = (await this.describe(name)) !== null;
      const { path, fresh } = placeOf(name);
      // From here on it is none, however long the rest takes.
      await rm(join(path, description_file), { force: true });
      for (const each of [path, fresh]) await rm(each, { recursive: true, force: true });
      return was_there;
    },

    async giveUp(name) {
      await rm(placeOf(name).fresh, { recursive: true, force: true });
    },
  };
}
