/**
 * The files in which a capture keeps the data that the guest overwrites. Their directory may be a mount point
 * that hangs or holds other files.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { reserveOf } from '../../../storage/reserve-size.ts';
import { filesIn, type StorageFiles } from '../../../storage/storage-files.ts';
import { DriverError } from '../../../types.ts';
import type { Destination } from '../destinations/destinations.ts';

const filesOf = (dir: string): StorageFiles => filesIn(dir, { lookup_ms: 20_000, work_ms: 20_000 });

export async function needScratchSpace(dir: string): Promise<void> {
  const { bavail, blocks, bsize } = await filesOf(dir).statfs(dir);
  if (bavail * bsize >= reserveOf(blocks * bsize)) return;
  throw new DriverError(
    'failed',
    `${dir} has too little free space for the data that the guest overwrites meanwhile`,
    'free some space there, or mount a larger file system on it',
  );
}

export async function prepareScratch(dir: string): Promise<void> {
  await filesOf(dir).mkdir(dir, { recursive: true, mode: 0o700 });
  await needScratchSpace(dir);
}

async function createFile(dir: string, path: string, size_bytes: number): Promise<void> {
  try {
    await filesOf(dir).withFile(path, 'wx', (file) => file.grow(size_bytes));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EFBIG') throw error;
    throw new DriverError(
      'failed',
      `the file system of ${dir} cannot hold a sparse file of ${Math.ceil(size_bytes / 2 ** 30)} GiB, which is needed to read a disk of that size while its guest runs`,
      'mount XFS on that directory, or stop the instance first',
    );
  }
}

/** Creates the files and unlinks them after `open`, so that their space is freed however the capture ends. */
export async function withScratchFiles(
  dir: string,
  wanted: readonly { readonly name: string; readonly size_bytes: number }[],
  open: (destinations: readonly Destination[]) => Promise<void>,
): Promise<void> {
  const all = wanted.map((each) => ({ ...each, filename: join(dir, randomUUID()) }));
  const options = { driver: 'file', locking: 'off', cache: { 'no-flush': true } };
  try {
    for (const { filename, size_bytes } of all) await createFile(dir, filename, size_bytes);
    await open(all.map(({ name, filename }) => ({ name, file: { ...options, filename } })));
  } finally {
    for (const { filename } of all) await filesOf(dir).rm(filename, { force: true });
  }
}

/** Removes only the scratch files, whose names are UUIDs. */
export async function removeScratchFiles(dir: string): Promise<void> {
  for (const name of await filesOf(dir).readdir(dir))
    if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(name))
      await filesOf(dir).rm(join(dir, name), { force: true });
}
