/**
 * Stores the exports (local backups) of instances on this host. Each is a directory DIR/NAME with an image of
 * every disk and a description. A new export is written to DIR/.NAME.new, and replaces the previous export
 * only when it is complete.
 */

import { join } from 'node:path';
import { type Doubt, doubtKind, type ExportDoubt } from '../../config/copies/doubt-marks.ts';
import { createTurns } from '../../runtime/turns.ts';
import { decodeFile } from '../../text/decode.ts';
import { input_limits } from '../../text/input-limits.ts';
import { createImageStore } from '../storage/file/image-file.ts';
import { needReserve } from '../storage/space-reserve.ts';
import { filesFor, filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { withChunks } from './data-chunks.ts';
import { createDraft } from './draft.ts';
import type { BackupDriver } from './types.ts';

const description_file = 'instance.json';
/**
 * The description of an export in Ganeti's format. An export that Ganeti made has only this file, and no
 * `instance.json`.
 */
const config_file = 'config.ini';
const settled_ms = 1_000;
const name_rule = /^[a-z0-9][a-z0-9._-]*$/i;

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return null;
  throw error;
}

function readText(path: string): Promise<string | null> {
  return decodeFile(filesFor(path), path, input_limits.small_file).catch(nullIfMissing);
}

async function dumpSize(path: string): Promise<number | null> {
  const found = await filesFor(path).lstat(path).catch(nullIfMissing);
  return found?.is_file ? found.size : null;
}

/** A description that cannot be read has no mark. An import reports what is wrong with it. */
async function doubtIn(path: string): Promise<Doubt | undefined> {
  try {
    return doubtKind.safeParse(JSON.parse((await readText(path)) ?? '{}').doubt).data;
  } catch {
    return undefined;
  }
}

/** @param dir The directory of the exports. It is created with the first export. */
export function createExportDriver(dir: string): BackupDriver {
  const files = filesIn(dir);
  const { mkdir, readdir, rename, rm, stat, syncDirectory, withFile } = files;
  const drafts = new Map<
    string,
    { attempt: string; begun: Promise<void>; draft: ReturnType<typeof createDraft> }
  >();
  /** A new export waits for the removal of an unfinished one, which could otherwise delete its files. */
  const turns = createTurns();
  let changes = 0;

  async function isComplete(path: string): Promise<boolean> {
    for (const file of [description_file, config_file])
      if ((await stat(join(path, file)).catch(nullIfMissing)) !== null) return true;
    return false;
  }

  async function closeDraft(name: string): Promise<void> {
    const open = drafts.get(name);
    drafts.delete(name);
    await open?.draft.close();
  }

  function writeText(path: string, text: string): Promise<void> {
    return withFile(path, 'w', async (file) => {
      await file.write(Buffer.from(text), 0);
      await file.sync();
    });
  }

  function placeOf(name: string): { readonly path: string; readonly fresh: string; readonly former: string } {
    if (!name_rule.test(name))
      throw new DriverError(
        'invalid',
        `invalid backup name ${JSON.stringify(name)}: expected an instance name`,
      );
    // A file's name may have 255 bytes, and the name of an instance may take 253 of them.
    const [fresh, former] = name.length > 250 ? [`.+${name}`, `.-${name}`] : [`.${name}.new`, `.${name}.old`];
    return { path: join(dir, name), fresh: join(dir, fresh), former: join(dir, former) };
  }

  /**
   * Cleans up after an interrupted replacement. If the agent died between the two renames, the previous
   * export is still under its `.old` name.
   */
  async function settle(name: string): Promise<void> {
    const { path, former } = placeOf(name);
    if (!(await isComplete(former))) return;
    if (await isComplete(path)) await rm(former, { recursive: true, force: true });
    else await rename(former, path);
  }

  /**
   * Returns the directory's modification time, which changes whenever an export is added or removed. Returns
   * null if the directory does not exist.
   */
  async function changedAt(): Promise<number | null> {
    try {
      return (await stat(dir)).mtime_ms;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  /**
   * The cached list of exports. A host may keep thousands of them, and is asked for the list every few
   * seconds.
   */
  let listed: { readonly changed_ms: number; readonly names: readonly string[] } | null = null;

  /** The marks that were read for a cached list. */
  const doubts_of = new WeakMap<readonly string[], readonly ExportDoubt[]>();

  const images = createImageStore(dir);

  return {
    images: {
      ...images,
      async write(disk, offset, bytes) {
        await needReserve(String(disk.logical_id[1]), bytes.length);
        await images.write(disk, offset, bytes);
      },
    },
    changes: () => changes,
    directoryOf: (name) => placeOf(name).path,
    readText,
    dumpSize,
    withChunks,

    imageOf(name, disk_uuid, complete) {
      const { path, fresh } = placeOf(name);
      return ['loop', join(complete ? path : fresh, disk_uuid)];
    },

    async list() {
      const changed_ms = await changedAt();
      if (changed_ms === null) return [];
      if (listed?.changed_ms === changed_ms) return listed.names;
      const entries = await readdir(dir);
      const all = new Set(entries.map((entry) => entry.replace(/^\.-(.+)$|^\.(.+)\.old$/, '$1$2')));
      const names = [...all].filter((name) => name_rule.test(name));
      const found: string[] = [];
      for (const name of names) {
        await settle(name);
        if (await isComplete(placeOf(name).path)) found.push(name);
      }
      found.sort();
      // Cache the list only if it cannot be stale. A change within the same tick of the file system's clock
      // could have been missed. And an export that is still being copied here becomes complete without
      // changing its parent directory.
      const is_final = Date.now() - changed_ms > settled_ms && found.length === names.length;
      listed = is_final ? { changed_ms, names: found } : null;
      return found;
    },

    async doubts() {
      const names = await this.list();
      const known = doubts_of.get(names);
      if (known !== undefined) return known;
      const found: ExportDoubt[] = [];
      for (const name of names) {
        const doubt = await doubtIn(join(placeOf(name).path, description_file));
        if (doubt !== undefined) found.push({ name, doubt });
      }
      doubts_of.set(names, found);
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
      await turns.take(name, () => rm(fresh, { recursive: true, force: true }));
      await mkdir(fresh, { mode: 0o700 });
    },

    openDraft(name, attempt) {
      if (drafts.get(name)?.attempt !== attempt) {
        const draft = createDraft(files, placeOf(name).fresh);
        const begun = closeDraft(name).then(() => this.begin(name));
        drafts.set(name, { attempt, begun, draft });
      }
      return drafts.get(name)!.begun;
    },

    draft(name, attempt) {
      const open = drafts.get(name);
      if (open?.attempt === attempt) return open.draft;
      throw new DriverError(
        'failed',
        `the agent that stores the export ${name} was restarted; export it again`,
      );
    },

    async complete(name, description, config) {
      const { path, fresh, former } = placeOf(name);
      await closeDraft(name);
      if (config !== undefined) await writeText(join(fresh, config_file), config);
      await writeText(join(fresh, description_file), description);
      await syncDirectory(fresh);
      if (await isComplete(path)) await rename(path, former);
      // Anything at this path is an incomplete export, so remove it.
      else await rm(path, { recursive: true, force: true });
      await rename(fresh, path);
      await syncDirectory(dir);
      changes += 1;
      await rm(former, { recursive: true, force: true });
    },

    async remove(name) {
      const { path, fresh } = placeOf(name);
      await settle(name);
      const was_there = await isComplete(path);
      // Remove the descriptions first, so that the export no longer counts as complete, however long the rest
      // of the removal takes.
      for (const file of [config_file, description_file]) await rm(join(path, file), { force: true });
      for (const each of [path, fresh]) await rm(each, { recursive: true, force: true });
      changes += 1;
      return was_there;
    },

    giveUp: (name) =>
      turns.take(name, async () => {
        await closeDraft(name);
        await rm(placeOf(name).fresh, { recursive: true, force: true });
      }),
  };
}
