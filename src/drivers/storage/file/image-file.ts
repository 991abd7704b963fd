/**
 * Disks as sparse raw image files, for templates `file` and `sharedfile` alike. Guarantees: a file appears under its
 * name only when it is complete and synced; no path outside the configured directories is ever touched, whatever
 * symbolic links say; a create that fails leaves nothing. It never makes the base directory itself: where that is
 * missing, a mount usually is, and writing beneath it would hide a disk.
 */

import { createHash } from 'node:crypto';
import { constants } from 'node:fs';
import { basename, dirname, join, normalize, relative } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { isLocal, type TemplateName } from '../../../config/disk-templates.ts';
import { type Capabilities, DriverError } from '../../types.ts';
import { filesIn, isHanging, type OpenFile, type StorageFiles } from '../storage-files.ts';
import type { DiskSpec, StorageDriver } from '../types.ts';
import { copyBytes, makeEmpty, takeOver } from './image-content.ts';
import { withImageWriter } from './image-writer.ts';

export interface ImageFileOptions {
  /** The directories under which disks may be, asked each time (the configuration may change). */
  readonly allowedDirs: () => readonly string[];
}

const mib = 1 << 20;
const max_size_mib = 64 << 20;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';

interface Place {
  readonly path: string;
  readonly directory: string;
  readonly base: string;
  readonly files: StorageFiles;
}

const inside = (base: string, path: string): boolean => {
  const way = relative(base, path);
  return way !== '' && way !== '..' && !way.startsWith('../') && !way.startsWith('/');
};

/** Creates a storage driver for image files. */
export function createImageFileDriver(template: TemplateName, options: ImageFileOptions): StorageDriver {
  /** Where the disk is, by its text alone: BASE/[SUB/]INSTANCE/FILE, the file named after the disk's uuid. */
  function place(disk: DiskSpec): Place {
    const path = disk.logical_id[1];
    if (
      typeof path !== 'string' ||
      !path.startsWith('/') ||
      normalize(path) !== path ||
      path.includes('\0')
    ) {
      throw new DriverError(
        'invalid',
        `disk path ${JSON.stringify(path)}: expected an absolute path without ".."`,
      );
    }
    const base = options.allowedDirs().find((dir) => inside(dir, path));
    if (base === undefined || ![2, 3].includes(relative(base, path).split('/').length)) {
      throw new DriverError(
        'invalid',
        `disk path "${path}": expected DIRECTORY/[SUB/]INSTANCE/FILE with DIRECTORY one of ${options.allowedDirs().join(', ') || '(none configured)'}`,
      );
    }
    if (!basename(path).includes(disk.uuid)) {
      throw new DriverError(
        'invalid',
        `disk path "${path}": expected the disk's uuid ${disk.uuid} in the file's name`,
      );
    }
    return { path, directory: dirname(path), base, files: filesIn(base) };
  }

  async function checkBase({ base, files }: Place): Promise<void> {
    const stat = await files.stat(base).catch((error: unknown) => {
      if (codeOf(error) !== 'ENOENT') throw error;
      throw new DriverError(
        'not-found',
        `${template} storage directory "${base}" does not exist`,
        'create it, or mount what belongs there',
      );
    });
    if (!stat.is_directory)
      throw new DriverError('invalid', `${template} storage directory "${base}" is not a directory`);
  }

  /** The instance's directory must be a real one, as must one between it and the base: a link could lead anywhere. */
  async function checkDirectory(where: Place): Promise<boolean> {
    const stat = await where.files.lstat(where.directory).catch((error: unknown) => {
      if (codeOf(error) === 'ENOENT') return null;
      throw error;
    });
    if (stat === null) return false;
    const expected = join(await where.files.realpath(where.base), relative(where.base, where.directory));
    if (!stat.is_directory || (await where.files.realpath(where.directory)) !== expected) {
      throw new DriverError(
        'invalid',
        `"${where.directory}" is not a plain directory in "${where.base}": refused`,
        'remove the link or file that is there',
      );
    }
    return true;
  }

  /** From the base down, so that nothing is made behind a link. */
  async function makeDirectory(where: Place): Promise<void> {
    const above = dirname(where.directory);
    if (inside(where.base, above)) {
      await makeDirectory({ ...where, directory: above });
      await where.files.syncDirectory(where.base);
    }
    await where.files.mkdir(where.directory, { mode: 0o750 }).catch((error: unknown) => {
      if (codeOf(error) !== 'EEXIST') throw error;
    });
    if (!(await checkDirectory(where)))
      throw new DriverError('failed', `"${where.directory}" vanished while a disk was created in it`);
  }

  /** Size in bytes; null when there is no such file. Anything but a regular file is refused. */
  async function existing(where: Place): Promise<number | null> {
    await checkBase(where);
    if (!(await checkDirectory(where))) return null;
    const stat = await where.files.lstat(where.path).catch((error: unknown) => {
      if (codeOf(error) === 'ENOENT') return null;
      throw error;
    });
    if (stat === null) return null;
    if (!stat.is_file) throw new DriverError('invalid', `"${where.path}" is not a regular file: refused`);
    return stat.size;
  }

  async function checkSpace(where: Place, size_bytes: number): Promise<void> {
    const { bavail, bsize } = await where.files.statfs(dirname(where.directory));
    const free = bavail * bsize;
    if (size_bytes > free) {
      throw new DriverError(
        'no-space',
        `disk of ${size_bytes / mib} MiB: only ${Math.floor(free / mib)} MiB are free in "${dirname(where.directory)}"`,
        'free some space, choose another node, or a smaller disk',
      );
    }
  }

  async function removeDirectoryIfEmpty(where: Place): Promise<void> {
    try {
      await where.files.rmdir(where.directory);
      await where.files.syncDirectory(dirname(where.directory));
    } catch (error) {
      // Other disks of the instance are still in it, or it has gone meanwhile.
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(codeOf(error))) throw error;
    }
  }

  /** @param fill makes the file at a path that is not its own yet; it is given its size, and how to ask for room */
  async function make(
    disk: DiskSpec,
    fill: (path: string, size_bytes: number, checkRoom: () => Promise<void>) => Promise<void>,
  ): Promise<void> {
    const where = place(disk);
    if (!Number.isInteger(disk.size) || disk.size < 1 || disk.size > max_size_mib) {
      throw new DriverError(
        'invalid',
        `disk size ${disk.size} MiB: expected a whole number from 1 to ${max_size_mib}`,
      );
    }
    const size_bytes = disk.size * mib;
    const present = await existing(where);
    if (present === size_bytes) return;
    if (present !== null) {
      throw new DriverError(
        'exists',
        `"${where.path}" exists with ${present} bytes, not ${size_bytes}`,
        'it belongs to something else: look before you remove it',
      );
    }
    const temporary = join(where.directory, `.${basename(where.path)}.new`);
    try {
      await makeDirectory(where);
      await where.files.rm(temporary, { force: true });
      await fill(temporary, size_bytes, () => checkSpace(where, size_bytes));
      await where.files.rename(temporary, where.path);
      await where.files.syncDirectory(where.directory);
      await where.files.syncDirectory(dirname(where.directory));
    } catch (error) {
      await where.files.rm(temporary, { force: true });
      await removeDirectoryIfEmpty(where);
      if (codeOf(error) === 'ENOSPC' || codeOf(error) === 'EDQUOT')
        throw new DriverError('no-space', `no room for "${where.path}"`, 'free some space');
      if (codeOf(error) === 'EFBIG')
        throw new DriverError(
          'invalid',
          `disk size ${disk.size} MiB: larger than the file system of "${where.base}" allows`,
        );
      throw error instanceof DriverError
        ? error
        : new DriverError('failed', `cannot create "${where.path}": ${String(error)}`);
    }
  }

  async function withFile<T>(
    disk: DiskSpec,
    flags: number,
    use: (handle: OpenFile, path: string) => Promise<T>,
  ): Promise<T> {
    const where = place(disk);
    if ((await existing(where)) === null)
      throw new DriverError('not-found', `"${where.path}" does not exist`);
    return where.files.withFile(where.path, flags | constants.O_NOFOLLOW, (file) => use(file, where.path));
  }

  const read = (disk: DiskSpec, offset: number, length: number): Promise<Uint8Array> =>
    withFile(disk, constants.O_RDONLY, async (handle, path) => {
      const bytes = await handle.read(length, offset);
      if (bytes.length !== length)
        throw new DriverError(
          'failed',
          `"${path}": ${bytes.length} bytes from ${offset} on, expected ${length}`,
        );
      return new Uint8Array(bytes.buffer, bytes.byteOffset, length);
    });

  const fenced: NonNullable<StorageDriver['fenced']> = (fence, use) =>
    withImageWriter(fence, (write) =>
      use({
        ...driver,
        write: (disk, offset, bytes) =>
          withFile(disk, constants.O_RDONLY, (_handle, path) => write(path, offset, bytes)),
      }),
    );

  const driver: StorageDriver = {
    ...(isLocal(template) ? {} : { fenced }),
    packing: {
      pack: (bytes) => promisify(gzip)(bytes, { level: 1 }),
      unpack: (packed, most_bytes) => promisify(gunzip)(packed, { maxOutputLength: most_bytes }),
    },

    async capabilities(): Promise<Capabilities> {
      const dirs = options.allowedDirs();
      if (dirs.length === 0)
        return { available: false, reason: `no ${template} storage directory is configured`, details: {} };
      const free_mib: Record<string, number> = {};
      for (const dir of dirs) {
        try {
          await filesIn(dir).access(dir, constants.W_OK | constants.X_OK);
          const { bavail, bsize } = await filesIn(dir).statfs(dir);
          free_mib[dir] = Math.floor((bavail * bsize) / mib);
        } catch (error) {
          return {
            available: false,
            reason: `${template} storage directory "${dir}": ${String((error as Error).message)}${isHanging(error) ? '' : '; create or mount it'}`,
            details: { free_mib },
          };
        }
      }
      return { available: true, reason: '', details: { free_mib } };
    },

    create: (disk) =>
      make(disk, async (path, size_bytes, checkRoom) => {
        await checkRoom();
        await makeEmpty(path, size_bytes);
      }),

    copy: (disk, source, { may_share, signal, progress }) =>
      make(disk, async (path, size_bytes, checkRoom) => {
        if (may_share && (await takeOver(path, source, size_bytes))) return;
        await checkRoom();
        await copyBytes(path, source, size_bytes, signal, progress);
      }),

    grow: (disk) =>
      withFile(disk, constants.O_WRONLY, async (handle) => {
        await handle.grow(disk.size * mib);
        await handle.sync();
      }),

    async hash(disk, offset, length, block_bytes) {
      const bytes = await read(disk, offset, length);
      const hashes: string[] = [];
      for (let at = 0; at < length; at += block_bytes)
        hashes.push(
          createHash('sha256')
            .update(bytes.subarray(at, at + block_bytes))
            .digest('base64'),
        );
      return hashes;
    },

    read,

    write: (disk, offset, bytes) =>
      withFile(disk, constants.O_WRONLY, (handle) => handle.write(bytes, offset)),

    sync: (disk) => withFile(disk, constants.O_WRONLY, (handle) => handle.sync()),

    async remove(disk) {
      const where = place(disk);
      const present = await existing(where);
      if (!(await checkDirectory(where))) return;
      await where.files.rm(join(where.directory, `.${basename(where.path)}.new`), { force: true });
      if (present !== null) {
        await where.files.rm(where.path);
        await where.files.syncDirectory(where.directory);
      }
      await removeDirectoryIfEmpty(where);
    },

    async info(disk) {
      const where = place(disk);
      const size_bytes = await existing(where);
      return {
        exists: size_bytes !== null,
        size: size_bytes === null ? 0 : size_bytes / mib,
        path: where.path,
      };
    },
  };
  return driver;
}

/** A driver for images in a directory of this host that is not a storage pool, such as the one for backups. */
export function createImageStore(directory: string): StorageDriver {
  return createImageFileDriver('file', { allowedDirs: () => [directory] });
}
