/**
 * Access to files on the administrator's storage: disks, images, backups and OS definitions. Use this module
 * instead of `node:fs` for any path that may be on a network share. `node:fs` has only four threads, which
 * also write the Raft log, so four hanging calls would stop the node.
 */
import { dirname, join } from 'node:path';
import type { Extent } from '../nbd/nbd-connection.ts';
import { DriverError } from '../types.ts';
import { noteData } from './bulk-data.ts';
import { callStorage } from './storage-calls.ts';
import type { Calls } from './storage-helper.ts';

export interface Timeouts {
  /** The timeout for lookups, such as `stat` or `readdir`. */
  readonly lookup_ms: number;
  /** The timeout for reading data and for changes, which can take long on a busy disk. */
  readonly work_ms: number;
}

/** Bytes that were read for a copy. Offsets of parts count from the beginning of the chunk. */
export interface Chunk {
  readonly length: number;
  /** The parts that are not zeros. */
  readonly data: readonly Extent[];
  write(to: OpenFile, part: Extent, offset: number): Promise<void>;
}

export interface OpenFile {
  /** Returns fewer than `length` bytes at the end of the file. */
  read(length: number, offset: number): Promise<Buffer>;
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Returns the hash of each block of a range, or the number of bytes that it has if the file ends in it. */
  hash(length: number, offset: number, block_bytes: number): Promise<readonly string[] | number>;
  /** Like `read`, but the bytes stay in the helper, until the next chunk is read into the same slot. */
  readChunk(length: number, offset: number, slot: number): Promise<Chunk>;
  /** Implements {@link Chunk.write}, so that a hang is blamed on this file's storage. */
  writeChunk(source: number, slot: number, part: Extent, offset: number): Promise<void>;
  /** Extends the file to this size. It never shrinks the file. */
  grow(size: number): Promise<void>;
  sync(): Promise<void>;
}

export type StorageFiles = ReturnType<typeof createFiles>;
export type FileStats = Awaited<ReturnType<Calls['stat']>>;

const default_timeouts: Timeouts = { lookup_ms: 15_000, work_ms: 300_000 };
/**
 * The directories that have been passed to {@link filesIn}. They come from the configuration, so the set
 * stays small.
 */
const roots = new Set<string>();
let last_handle = 0;

function createFiles(directory: string, { lookup_ms, work_ms }: Timeouts) {
  const bound =
    <N extends keyof Calls>(name: N, timeout_ms: number) =>
    (...args: Parameters<Calls[N]>) =>
      callStorage(directory, timeout_ms, name, ...args);
  const readdir = bound('readdir', lookup_ms);

  /** Opens a file, which the caller must close. A new file gets mode 0600. */
  async function open(path: string, flags: number | string): Promise<OpenFile & { close(): Promise<void> }> {
    const id = ++last_handle;
    const close = () => bound('close', work_ms)(id);
    await bound('open', work_ms)(id, path, flags).catch((error: unknown) => {
      // An open that has timed out may still succeed later, so queue a close.
      if (isHanging(error)) close().catch(() => undefined);
      throw error;
    });
    return {
      async read(length, offset) {
        noteData(length);
        const bytes = await bound('read', work_ms)(id, length, offset);
        return typeof bytes === 'number' ? Buffer.alloc(bytes) : bytes;
      },
      async write(bytes, offset) {
        noteData(bytes.byteLength);
        for (let done = 0; done < bytes.byteLength;)
          done += await bound('write', work_ms)(id, bytes.subarray(done), offset + done);
      },
      hash: (length, offset, block_bytes) => bound('hash', work_ms)(id, length, offset, block_bytes),
      async readChunk(length, offset, slot) {
        const found = await bound('readChunk', work_ms)(id, slot, length, offset);
        return { ...found, write: (to, part, at) => to.writeChunk(id, slot, part, at) };
      },
      async writeChunk(source, slot, part, offset) {
        for (let done = 0; done < part.length;) {
          const rest = { offset: part.offset + done, length: part.length - done };
          done += await bound('writeChunk', work_ms)(id, source, slot, rest, offset + done);
        }
      },
      grow: (size) => bound('grow', work_ms)(id, path, size),
      sync: () => bound('sync', work_ms)(id),
      close,
    };
  }

  async function withFile<T>(
    path: string,
    flags: number | string,
    use: (file: OpenFile) => Promise<T>,
  ): Promise<T> {
    const file = await open(path, flags);
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  }

  /**
   * Lists all files below a path. It makes one call for each directory, so that a large tree is not mistaken
   * for storage that hangs.
   */
  async function filesUnder(path: string): Promise<readonly string[]> {
    const found: string[] = [];
    const directories = [path];
    for (const at of directories) {
      const entries = await readdir(at).catch((error: NodeJS.ErrnoException) => {
        // Skip a subdirectory that cannot be read. An NFS share that squashes root denies access to
        // lost+found.
        if (error.code === 'ENOENT' || (error.code === 'EACCES' && at !== path)) return [];
        throw error;
      });
      for (const { name, is_file, is_directory } of entries) {
        if (is_file) found.push(join(at, name));
        if (is_directory) directories.push(join(at, name));
      }
    }
    return found;
  }

  return {
    access: bound('access', lookup_ms),
    stat: bound('stat', lookup_ms),
    lstat: bound('lstat', lookup_ms),
    statfs: bound('statfs', lookup_ms),
    realpath: bound('realpath', lookup_ms),
    readdir: async (path: string) => (await readdir(path)).map(({ name }) => name),
    readFile: bound('readFile', lookup_ms),
    readStart: bound('readStart', lookup_ms),
    mkdir: bound('mkdir', work_ms),
    chmod: bound('chmod', work_ms),
    rmdir: bound('rmdir', work_ms),
    rm: bound('rm', work_ms),
    rename: bound('rename', work_ms),
    link: bound('link', work_ms),
    syncDirectory: (path: string) => withFile(path, 'r', (file) => file.sync()),
    filesUnder,
    open,
    withFile,
  };
}

/**
 * Returns the file operations for paths in a configured directory. These paths share one queue, so a hang of
 * one of them blocks the others, but no path outside the directory.
 */
export function filesIn(root: string, timeouts = default_timeouts): StorageFiles {
  // Do not register "/", because it contains every path, on whatever file system.
  if (root !== '/') roots.add(root);
  return createFiles(root, timeouts);
}

/**
 * Returns the file operations for a single path, such as a CD-ROM image. The path shares the queue of the
 * configured directory that contains it, or else that of its parent directory.
 */
export function filesFor(path: string): StorageFiles {
  const around = [...roots].filter((root) => path.startsWith(join(root, '/')));
  return createFiles(around.sort((a, b) => b.length - a.length)[0] ?? dirname(path), default_timeouts);
}

/** Whether a call failed because its storage does not answer. */
export function isHanging(error: unknown): boolean {
  return error instanceof DriverError && error.code === 'timeout';
}
