/**
 * This host's cache of the images in the cluster's catalog. A file `DIR/UUID` is complete and verified. The
 * files `DIR/UUID.*` are temporary.
 */

import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Image } from '../../config/model.ts';
import { backoffDelay } from '../../runtime/backoff.ts';
import { createTurns } from '../../runtime/turns.ts';
import { movedGib } from '../process/progress.ts';
import { runCommand } from '../process/run-command.ts';
import { filesIn, isHanging, type StorageFiles } from '../storage/storage-files.ts';
import { inspectImage } from './inspect.ts';
import { SaveError, savePieces } from './save.ts';
import { type Pieces, piece_bytes, type Resume, readSource } from './source.ts';
import type { ImageCache, ImageFacts, ImageTask } from './types.ts';
import { withContent } from './unpack.ts';
import { uploadDirectory } from './upload-store.ts';

const digest_timeout_ms = 6 * 3_600_000;
/** A download is given up after this many attempts in a row that make no progress. */
const max_futile_attempts = 4;
const retry_ms = 250;
/** The number of concurrent read requests to another host. */
const reads_ahead = 4;

async function digest(path: string, algorithm: string, { signal, progress }: ImageTask): Promise<string> {
  progress('computing the checksum', 0, null);
  const argv = ['openssl', 'dgst', `-${algorithm}`, '-r', path];
  const { stdout } = await runCommand(argv, { timeout_ms: digest_timeout_ms, progress: movedGib, signal });
  return /[0-9a-f]+/.exec(stdout)?.[0] ?? '';
}

async function* peerPieces(image: Image, from: number, read: Parameters<ImageCache['copy']>[1]): Pieces {
  const { file_bytes: size_bytes } = image;
  for (let first = from; first < size_bytes; first += reads_ahead * piece_bytes) {
    const offsets = Array.from({ length: reads_ahead }, (_, at) => first + at * piece_bytes);
    yield* await Promise.all(
      offsets
        .filter((offset) => offset < size_bytes)
        .map(async (offset) => {
          const length = Math.min(piece_bytes, size_bytes - offset);
          const bytes = await read(offset, length);
          if (bytes.byteLength !== length) throw new Error('the copy on that node is too short');
          return { offset, bytes: Buffer.from(bytes.buffer, bytes.byteOffset, length), size_bytes };
        }),
    );
  }
}

export class FileImageCache implements ImageCache {
  readonly #dir: string;
  readonly #files: StorageFiles;
  readonly #turns = createTurns();

  constructor(dir: string) {
    this.#dir = dir;
    this.#files = filesIn(dir);
  }

  pathOf(uuid: string): string {
    if (!/^[\w-]+$/.test(uuid)) throw new Error(`invalid image id ${JSON.stringify(uuid)}`);
    return join(this.#dir, uuid);
  }

  async has(uuid: string): Promise<boolean> {
    return (await this.#sizeOf(this.pathOf(uuid))) !== null;
  }

  add(uuid: string, source: string, checksum: string | null, task: ImageTask): Promise<ImageFacts> {
    const path = this.pathOf(uuid);
    const [download, unpacked] = [`${path}.download`, `${path}.unpacked`];
    return this.#turns.take(uuid, async () => {
      await this.#files.mkdir(this.#dir, { recursive: true, mode: 0o700 });
      try {
        if (!(await this.#linkUpload(source, download)))
          await this.#download(source, download, checksum !== null, task);
        const [algorithm = 'sha256', expected] = checksum?.split(':') ?? [];
        const actual = await digest(download, algorithm, task);
        if (expected !== undefined && actual !== expected)
          throw new Error(`its checksum is ${algorithm}:${actual}, but ${checksum} was expected`);
        const file = await withContent<string>(
          readSource(download, task.signal),
          task.signal,
          (_pieces, read) => read(download),
          async (content) => {
            if (!content.unpacked) return download;
            await savePieces(this.#files, unpacked, content.pieces, (end) => {
              if (end > (task.max_bytes ?? end))
                throw new Error('it exceeds the disk quota when it is unpacked');
              task.progress('unpacking', end, null);
            });
            return unpacked;
          },
        );
        const shape = await inspectImage(file, task.signal);
        const sha256 =
          file === download && algorithm === 'sha256' ? actual : await digest(file, 'sha256', task);
        const { size: file_bytes } = await this.#files.stat(file);
        await this.#complete(file, path);
        return { ...shape, sha256, file_bytes };
      } finally {
        // Keep the partial download after an abort, so that an agent that is being stopped can continue it
        // later. If the job was canceled, its rollback removes the files.
        if (!task.signal.aborted) await this.#files.rm(download, { force: true });
        await this.#files.rm(unpacked, { force: true });
      }
    });
  }

  copy(image: Image, read: Parameters<ImageCache['copy']>[1], task: ImageTask): Promise<void> {
    const path = this.pathOf(image.uuid);
    const part = `${path}.copy`;
    return this.#turns.take(image.uuid, async () => {
      if (await this.has(image.uuid)) return;
      await this.#files.mkdir(this.#dir, { recursive: true, mode: 0o700 });
      const pieces = peerPieces(image, await this.#resumeAt(part), read);
      await savePieces(this.#files, part, pieces, (end, total) => {
        task.signal.throwIfAborted();
        task.progress(`copying image ${image.name}`, end, total);
      });
      if ((await digest(part, 'sha256', task)) === image.sha256) return this.#complete(part, path);
      await this.#files.rm(part);
      throw new Error('the copy has the wrong checksum');
    });
  }

  read(uuid: string, offset: number, length: number): Promise<Uint8Array> {
    if (!(length > 0 && length <= piece_bytes && offset >= 0))
      throw new Error(`invalid range of ${length} bytes at offset ${offset}`);
    return this.#files.withFile(this.pathOf(uuid), 'r', (file) => file.read(length, offset));
  }

  async keepOnly(isWanted: (uuid: string) => boolean): Promise<void> {
    if ((await this.#sizeOf(this.#dir)) === null) return;
    for (const name of await this.#files.readdir(this.#dir)) {
      // The directory may be a mount point with other things in it.
      const uuid = /^([0-9a-f-]{36})(\.download|\.unpacked|\.copy)?$/.exec(name)?.[1];
      if (uuid !== undefined && !isWanted(uuid)) await this.#files.rm(join(this.#dir, name), { force: true });
    }
  }

  async #sizeOf(path: string): Promise<number | null> {
    try {
      return (await this.#files.stat(path)).size;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
      throw error;
    }
  }

  /**
   * Returns the offset at which to continue writing a file. The last piece is written again, because it may
   * be incomplete.
   */
  async #resumeAt(path: string): Promise<number> {
    const size = (await this.#sizeOf(path)) ?? 0;
    return Math.max(0, Math.ceil(size / piece_bytes) - 1) * piece_bytes;
  }

  /**
   * Hard-links an uploaded file into the cache, so that it does not take its space twice. That is safe
   * because a complete upload never changes. Returns false if the source must be copied instead.
   */
  async #linkUpload(source: string, path: string): Promise<boolean> {
    if (dirname(source) !== uploadDirectory(this.#dir)) return false;
    await this.#files.rm(path, { force: true });
    try {
      await this.#files.link(source, path);
      return true;
    } catch (error) {
      // Do not fall back to a copy after a timeout. If the link appeared later, the copy would overwrite the
      // upload through it.
      if (isHanging(error)) throw error;
      return false;
    }
  }

  /**
   * @param is_checked True if a checksum will be verified, which shows whether the parts from several
   * attempts belong together.
   */
  async #download(source: string, path: string, is_checked: boolean, task: ImageTask): Promise<void> {
    const is_url = !source.startsWith('/');
    const resume: Resume = { offset: 0, validator: null };
    let furthest = 0;
    let futile = 0;
    for (;;) {
      resume.offset = is_checked || resume.validator !== null ? await this.#resumeAt(path) : 0;
      try {
        return await savePieces(this.#files, path, readSource(source, task.signal, resume), (end, total) => {
          if (end > furthest) [furthest, futile] = [end, 0];
          task.progress(is_url ? 'downloading' : 'copying', end, total);
        });
      } catch (error) {
        futile += 1;
        // Retry only if some data has been received. A URL that has never worked is more likely wrong than
        // busy.
        const has_worked = furthest > 0 || resume.offset > 0;
        if (!is_url || !has_worked || error instanceof SaveError || futile > max_futile_attempts) throw error;
        await sleep(backoffDelay(retry_ms, Infinity, futile - 1, 4), undefined, { signal: task.signal });
      }
    }
  }

  async #complete(from: string, to: string): Promise<void> {
    await this.#files.rename(from, to);
    await this.#files.syncDirectory(this.#dir);
  }
}
