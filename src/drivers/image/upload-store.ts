/**
 * Stores the files that clients are uploading to this host. `ID.json` describes an upload, and `ID.data` has
 * its bytes. The offset in the description counts only synced bytes, which a power failure cannot lose.
 */

import { join } from 'node:path';
import { createTurns } from '../../runtime/turns.ts';
import { filesIn, type OpenFile, type StorageFiles } from '../storage/storage-files.ts';

export interface Upload {
  readonly id: string;
  /** The name that the image will get. */
  readonly name: string;
  /** The project (tenant) that will own the image. */
  readonly project_uuid?: string;
  readonly size_bytes: number;
  readonly checksum: string | null;
  /** Any text by which the client recognizes its file. */
  readonly fingerprint: string | null;
  /** The number of bytes that are stored. */
  readonly offset: number;
  /** When it last received data, in Unix seconds. */
  readonly mtime: number;
}

export class UploadError extends Error {
  readonly reason: 'unknown' | 'conflict' | 'too-long' | 'no-space';
  constructor(reason: UploadError['reason'], message: string) {
    super(message);
    this.reason = reason;
  }
}

const piece_bytes = 1 << 20;
const max_uploads = 8;
const max_project_uploads = 2;
/** After this many bytes, the file is synced and the free space is checked again. */
const checkpoint_bytes = 32 << 20;
const gib = 2 ** 30;

export const uploadDirectory = (image_dir: string): string => join(image_dir, 'uploads');

/**
 * Returns the space that uploads must leave free. The file system may also hold the Raft log, and disks that
 * grow.
 */
const reserveOf = (total_bytes: number): number => Math.min(20 * gib, Math.max(gib, total_bytes / 20));

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

/** Joins the small chunks of a connection. What has arrived is passed on even if the connection breaks. */
async function* joined(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const parts: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const chunk of chunks) {
      parts.push(chunk);
      length += chunk.length;
      if (length < piece_bytes && parts.length < 1024) continue;
      yield Buffer.concat(parts.splice(0));
      length = 0;
    }
  } catch {
    // A broken connection is not an error here. The client asks for the stored offset when it reconnects.
  }
  if (length > 0) yield Buffer.concat(parts);
}

export class UploadStore {
  readonly #dir: string;
  readonly #files: StorageFiles;
  readonly #turns = createTurns();

  constructor(image_dir: string, files: StorageFiles = filesIn(image_dir)) {
    this.#dir = uploadDirectory(image_dir);
    this.#files = files;
  }

  pathOf(id: string, extension: 'data' | 'json' | 'new' = 'data'): string {
    if (!/^[\w-]{1,64}$/.test(id)) throw new UploadError('unknown', 'there is no such upload');
    return join(this.#dir, `${id}.${extension}`);
  }

  async get(id: string): Promise<Upload> {
    const upload = await this.#read(id);
    if (upload === null) throw new UploadError('unknown', 'there is no such upload');
    return upload;
  }

  async list(): Promise<readonly Upload[]> {
    const uploads = await Promise.all((await this.#ids()).map((id) => this.#read(id)));
    return uploads.filter((upload) => upload !== null);
  }

  /**
   * Creates an upload. It is refused unless there is space for it and for the remaining bytes of all other
   * uploads.
   */
  create(upload: Upload): Promise<void> {
    return this.#turns.take('', async () => {
      await this.#files.mkdir(this.#dir, { recursive: true, mode: 0o700 });
      const others = await this.list();
      const { project_uuid } = upload;
      if (
        project_uuid &&
        others.filter((each) => each.project_uuid === project_uuid).length >= max_project_uploads
      )
        throw new UploadError(
          'conflict',
          `the project already has ${max_project_uploads} uploads on this node; finish or cancel one`,
        );
      if (others.length >= max_uploads)
        throw new UploadError(
          'conflict',
          `this node already has ${max_uploads} uploads; finish or cancel one`,
        );
      await this.#needSpace(
        [upload, ...others].reduce((sum, each) => sum + each.size_bytes - each.offset, 0),
      );
      await this.#files.withFile(this.pathOf(upload.id), 'wx', (file) => file.sync());
      // The unprivileged parser must be able to read the file. The mode of the directory keeps other users
      // out.
      await this.#files.chmod(this.pathOf(upload.id), 0o644);
      await this.#record(upload);
    });
  }

  /** Stores the chunks from `offset` on, which must be where the upload has stopped. */
  async append(
    id: string,
    offset: number,
    chunks: AsyncIterable<Uint8Array>,
    now_s: number,
  ): Promise<Upload> {
    if (this.#turns.busy(id))
      throw new UploadError('conflict', 'another request is still writing to this upload');
    return this.#turns.take(id, async () => {
      const upload = await this.get(id);
      if (offset !== upload.offset)
        throw new UploadError('conflict', `the upload continues at offset ${upload.offset}, not ${offset}`);
      await this.#files.withFile(this.pathOf(id), 'r+', (file) =>
        this.#receive({ ...upload, mtime: now_s }, file, chunks),
      );
      return this.get(id);
    });
  }

  remove(id: string): Promise<void> {
    return this.#turns.take(id, async () => {
      for (const extension of ['json', 'new', 'data'] as const)
        await this.#files.rm(this.pathOf(id, extension), { force: true });
    });
  }

  /**
   * Removes the idle uploads that `isWanted` rejects, and the files that a crash has left without a
   * description.
   */
  keepOnly(isWanted: (upload: Upload) => boolean): Promise<void> {
    return this.#turns.take('', async () => {
      for (const id of await this.#ids()) {
        const upload = await this.#read(id);
        if (!this.#turns.busy(id) && !(upload && isWanted(upload))) await this.remove(id);
      }
    });
  }

  async #receive(upload: Upload, file: OpenFile, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    let { offset } = upload;
    let recorded = offset;
    const checkpoint = async (): Promise<void> => {
      await file.sync();
      await this.#record({ ...upload, offset });
      recorded = offset;
    };
    for await (const bytes of joined(chunks)) {
      if (offset + bytes.length > upload.size_bytes)
        throw new UploadError('too-long', `the file is longer than the announced ${upload.size_bytes} bytes`);
      if (offset - recorded >= checkpoint_bytes) await checkpoint();
      if (offset === recorded) await this.#needSpace(upload.size_bytes - offset);
      await file.write(bytes, offset);
      offset += bytes.length;
    }
    await checkpoint();
  }

  async #needSpace(bytes: number): Promise<void> {
    const { bavail, blocks, bsize } = await this.#files.statfs(this.#dir);
    const reserve = reserveOf(blocks * bsize);
    if (bavail * bsize - bytes >= reserve) return;
    const [needed, free, kept] = [bytes, bavail * bsize, reserve].map((each) => Math.ceil(each / 2 ** 20));
    throw new UploadError(
      'no-space',
      `not enough space: uploads need ${needed} MiB, but ${this.#dir} has ${free} MiB, of which ${kept} MiB must stay free`,
    );
  }

  async #ids(): Promise<readonly string[]> {
    const names = (await this.#files.readdir(this.#dir).catch(nullIfMissing)) ?? [];
    return [...new Set(names.flatMap((name) => /^([\w-]{1,64})\.(data|json)$/.exec(name)?.[1] ?? []))];
  }

  async #read(id: string): Promise<Upload | null> {
    const text = await this.#files.readFile(this.pathOf(id, 'json')).catch(nullIfMissing);
    try {
      return text === null ? null : (JSON.parse(String(text)) as Upload);
    } catch {
      // A damaged description must not block the other uploads.
      return null;
    }
  }

  async #record(upload: Upload): Promise<void> {
    const draft = this.pathOf(upload.id, 'new');
    await this.#files.withFile(draft, 'w', async (file) => {
      await file.write(Buffer.from(JSON.stringify(upload)), 0);
      await file.sync();
    });
    await this.#files.rename(draft, this.pathOf(upload.id, 'json'));
    await this.#files.syncDirectory(this.#dir);
  }
}
