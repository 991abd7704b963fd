/**
 * Files on the operator's storage: disks, images, backups and OS definitions. Use this and not `node:fs` for
 * any path that may be on a share. The four threads of `node:fs` also write the Raft log, and four calls that
 * hang would stop the node.
 */
import { dirname, join } from 'node:path';
import { DriverError } from '../types.ts';
import { callStorage } from './storage-calls.ts';
import type { Calls } from './storage-helper.ts';

export interface Timeouts {
  /** For looking something up. */
  readonly lookup_ms: number;
  /** For reading data and for changes, which a busy disk can take long over. */
  readonly work_ms: number;
}

export interface OpenFile {
  /** Fewer bytes at the end of the file. */
  read(length: number, offset: number): Promise<Buffer>;
  write(bytes: Uint8Array, offset: number): Promise<void>;
  /** Never makes it smaller. */
  grow(size: number): Promise<void>;
  sync(): Promise<void>;
}

export type StorageFiles = ReturnType<typeof createFiles>;
export type FileStats = Awaited<ReturnType<Calls['stat']>>;

const default_timeouts: Timeouts = { lookup_ms: 15_000, work_ms: 300_000 };
/** Directories that were named to {@link filesIn}. They come from the configuration, so they are few. */
const roots = new Set<string>();
let last_handle = 0;

function createFiles(directory: string, { lookup_ms, work_ms }: Timeouts) {
  const bound =
    <N extends keyof Calls>(name: N, timeout_ms: number) =>
    (...args: Parameters<Calls[N]>) =>
      callStorage(directory, timeout_ms, name, ...args);
  const readdir = bound('readdir', lookup_ms);

  /** The caller closes it. A new file has mode 0600. */
  async function open(path: string, flags: number | string): Promise<OpenFile & { close(): Promise<void> }> {
    const id = ++last_handle;
    const close = () => bound('close', work_ms)(id);
    await bound('open', work_ms)(id, path, flags).catch((error: unknown) => {
      // It may still be opened.
      if (isHanging(error)) close().catch(() => undefined);
      throw error;
    });
    return {
      async read(length, offset) {
        const bytes = await bound('read', work_ms)(id, length, offset);
        return typeof bytes === 'number' ? Buffer.alloc(bytes) : bytes;
      },
      async write(bytes, offset) {
        for (let done = 0; done < bytes.byteLength; )
          done += await bound('write', work_ms)(id, bytes.subarray(done), offset + done);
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

  /** One call for each directory, so that a large tree is not taken for a hanging one. */
  async function filesUnder(path: string): Promise<readonly string[]> {
    const found: string[] = [];
    const directories = [path];
    for (const at of directories) {
      const entries = await readdir(at).catch((error: NodeJS.ErrnoException) => {
        // A share that squashes root does not let it into lost+found.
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

/** For paths in a configured directory. They hang together, and apart from all others. */
export function filesIn(root: string, timeouts = default_timeouts): StorageFiles {
  // Every path is below "/", on whatever file system it is.
  if (root !== '/') roots.add(root);
  return createFiles(root, timeouts);
}

/**
 * For a single path, such as a CD-ROM image. It belongs to the configured directory that it is in, or else to
 * its own.
 */
export function filesFor(path: string): StorageFiles {
  const around = [...roots].filter((root) => path.startsWith(join(root, '/')));
  return createFiles(around.sort((a, b) => b.length - a.length)[0] ?? dirname(path), default_timeouts);
}

/** Whether a call failed because its storage does not answer. */
export function isHanging(error: unknown): boolean {
  return error instanceof DriverError && error.code === 'timeout';
}
