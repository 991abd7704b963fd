/**
 * The state image, which is the copy of the replicated state on disk. LevelDB holds one record per object,
 * and one meta record with the Raft index and the hash of the objects.
 *
 * The objects and the meta record change together, in one synced batch. Opening fails unless the objects
 * match the hash, because LevelDB has been seen to open without an error after one flipped bit and to omit
 * records. Two processes must never use the image at once, which LevelDB's lock ensures.
 */

import { createHash } from 'node:crypto';
import { access, mkdir, open } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Level } from 'level';
import { Packr } from 'msgpackr';
import type { Change } from '../../../config/api.ts';
import type { TableName, Tables } from '../../../config/model.ts';
import { canonical } from '../../../config/store/canonical.ts';
import { table_names } from '../../../config/tables.ts';
import type { Configuration } from '../../../consensus/types.ts';
import { withReserve } from '../../../drivers/process/data-reserve.ts';
import { because, withInfo } from '../../../errors/error-info.ts';

export const image_version = 1;

/** Describes the point in the Raft log to which the objects of an image correspond. */
export interface ImageMeta {
  readonly version: number;
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
  /** `State.hash()` of the objects. */
  readonly hash: string;
}

/**
 * The image cannot be used. The member must not continue with it, because its objects are not the ones that
 * were acknowledged.
 */
export class ImageError extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, { cause });
    this.name = 'ImageError';
  }
}

/**
 * Creates the error for a damaged image. Only an error with this reason code lets the agent move the image
 * and the Raft log aside.
 */
export const damagedImage = (message: string, cause?: unknown): ImageError =>
  withInfo(new ImageError(message, cause), because('state-damaged'));

/** The storage of the state machine. This file implements it on disk, and simulations provide their own. */
export interface Image {
  /** The content at the time of opening, or null if the image is new. */
  readonly initial: { readonly meta: ImageMeta; readonly objects: readonly Change[] } | null;
  /**
   * Writes changes, which are durable when the promise resolves. A change with the value null deletes its
   * object.
   */
  write(meta: ImageMeta, changes: readonly Change[]): Promise<void>;
  /** Like `write`, but also deletes every object that is not among `objects`. It is atomic. */
  replace(meta: ImageMeta, objects: readonly Change[]): Promise<void>;
  close(): Promise<void>;
}

/**
 * Encoding yields to the event loop after this many records or bytes, so that lease renewals and votes are
 * not delayed.
 */
const records_per_turn = 256;
const bytes_per_turn = 128 * 1024;

const packr = new Packr({ useRecords: false });
const meta_key = 'meta';
const object_prefix = 'object/';
/** Sorts right after every key that begins with {@link object_prefix}. */
const object_end = 'object0';
/**
 * This file is created after the first meta record is written. If it exists, an image without a meta record
 * is damaged and not new.
 */
const marker_name = 'used';

/** Opens or creates the image in `dir`. Throws {@link ImageError} when it is damaged. */
export async function openImage(dir: string): Promise<Image> {
  await mkdir(dir, { recursive: true, mode: 0o700 });
  const db = new Level<string, Uint8Array>(join(dir, 'level'), {
    keyEncoding: 'utf8',
    valueEncoding: 'view',
  });
  try {
    await withReserve(dir, () => db.open());
  } catch (error) {
    throw new ImageError(`the state image in ${dir} cannot be opened: ${reasonOf(error)}`, error);
  }
  try {
    const used = await exists(join(dir, marker_name));
    return new LevelImage(dir, db, used, await readAll(dir, db, used));
  } catch (error) {
    await db.close();
    throw error instanceof ImageError
      ? error
      : new ImageError(`the state image in ${dir} cannot be read: ${reasonOf(error)}`, error);
  }
}

class LevelImage implements Image {
  readonly initial: Image['initial'];
  readonly #dir: string;
  readonly #db: Level<string, Uint8Array>;
  #used: boolean;

  constructor(dir: string, db: Level<string, Uint8Array>, used: boolean, initial: Image['initial']) {
    this.#dir = dir;
    this.#db = db;
    this.#used = used;
    this.initial = initial;
  }

  async write(meta: ImageMeta, changes: readonly Change[]): Promise<void> {
    await this.#commit(meta, changes, []);
  }

  async replace(meta: ImageMeta, objects: readonly Change[]): Promise<void> {
    const kept = new Set(objects.map((object) => objectKey(object.table, object.key)));
    const removed: string[] = [];
    for await (const key of this.#db.keys({ gt: object_prefix, lt: object_end })) {
      if (!kept.has(key)) removed.push(key);
    }
    await this.#commit(meta, objects, removed);
  }

  async close(): Promise<void> {
    await this.#db.close();
  }

  async #commit(meta: ImageMeta, changes: readonly Change[], removed: readonly string[]): Promise<void> {
    let is_repeated = false;
    await withReserve(this.#dir, async () => {
      // After a failed write, LevelDB's own log may end in a torn record. Opening it again recovers as after
      // a crash.
      if (is_repeated) {
        await this.#db.close();
        await this.#db.open();
      }
      is_repeated = true;
      await this.#writeBatch(meta, changes, removed);
    });
  }

  async #writeBatch(meta: ImageMeta, changes: readonly Change[], removed: readonly string[]): Promise<void> {
    // The store sees nothing of the batch until it is written.
    const batch = this.#db.batch();
    try {
      for (const key of removed) batch.del(key);
      let turn_bytes = 0;
      for (const { table, key, value } of changes) {
        const bytes = value === null ? null : packr.pack(value);
        if (bytes === null) batch.del(objectKey(table, key));
        else batch.put(objectKey(table, key), bytes);
        turn_bytes += bytes?.length ?? 0;
        if (batch.length % records_per_turn !== 0 && turn_bytes < bytes_per_turn) continue;
        turn_bytes = 0;
        await setImmediate();
      }
      // The meta record has its own checksum, because nothing else would notice a flipped bit in its index.
      batch.put(meta_key, packr.pack([meta, checksum(meta)]));
      await batch.write({ sync: true });
    } finally {
      await batch.close();
    }
    if (this.#used) return;
    await createMarker(this.#dir);
    this.#used = true;
  }
}

function objectKey(table: TableName, key: string): string {
  return `${object_prefix}${table}/${key}`;
}

function checksum(meta: unknown): string {
  return createHash('sha256').update(canonical(meta)).digest('hex');
}

async function readAll(dir: string, db: Level<string, Uint8Array>, used: boolean): Promise<Image['initial']> {
  const bytes = await db.get(meta_key);
  const objects: Change[] = [];
  for await (const [key, value] of db.iterator({ gt: object_prefix, lt: object_end })) {
    objects.push(readObject(dir, key, value));
  }
  if (bytes === undefined) {
    if (used || objects.length > 0) {
      throw damagedImage(`the state image in ${dir} has lost its meta record: it is damaged`);
    }
    return null;
  }
  return { meta: readMeta(dir, bytes), objects };
}

function readObject(dir: string, key: string, value: Uint8Array): Change {
  const [table, ...rest] = key.slice(object_prefix.length).split('/');
  if (!table_names.includes(table as TableName)) {
    throw damagedImage(
      `the state image in ${dir} has the unknown record ${JSON.stringify(key)}: it is damaged`,
    );
  }
  try {
    return {
      table: table as TableName,
      key: rest.join('/'),
      value: packr.unpack(value) as Tables[TableName],
    };
  } catch (error) {
    throw damagedImage(
      `the state image in ${dir} is damaged: record ${JSON.stringify(key)} cannot be read (${reasonOf(error)})`,
      error,
    );
  }
}

function readMeta(dir: string, bytes: Uint8Array): ImageMeta {
  let found: unknown;
  try {
    found = packr.unpack(bytes);
  } catch (error) {
    throw damagedImage(
      `the state image in ${dir} is damaged: its meta record cannot be read (${reasonOf(error)})`,
      error,
    );
  }
  const [meta, sum] = Array.isArray(found) ? (found as [ImageMeta, unknown]) : [null, null];
  if (meta === null || checksum(meta) !== sum) {
    throw damagedImage(`the state image in ${dir} is damaged: its meta record fails its checksum`);
  }
  if (meta.version !== image_version) {
    throw new ImageError(`the state image in ${dir} has version ${meta.version}: expected ${image_version}`);
  }
  return meta;
}

async function exists(path: string): Promise<boolean> {
  try {
    await access(path);
    return true;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return false;
    throw error;
  }
}

async function createMarker(dir: string): Promise<void> {
  const file = await open(join(dir, marker_name), 'w', 0o600);
  await file.sync();
  await file.close();
  const directory = await open(dir, 'r');
  await directory.sync();
  await directory.close();
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
}
