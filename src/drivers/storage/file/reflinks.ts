/**
 * Snapshots of image files by reflinks, which XFS, Btrfs and some NFS servers have. The two files share
 * blocks until one changes.
 */

import { constants } from 'node:fs';
import { dirname, join } from 'node:path';
import { probe_file_prefix } from '../../health/types.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import type { DiskSpec, Snapshots } from '../types.ts';
import { temporaryPath } from './image-lifecycle.ts';
import { type ImagePath, imageSize } from './image-path.ts';

const timeout_ms = 300_000;
const new_file = constants.O_CREAT | constants.O_EXCL | constants.O_WRONLY | constants.O_NOFOLLOW;

/** Creates a reflink copy. The kernel locks the source meanwhile, so the copy shows one instant. */
async function reflink(from: string, to: string): Promise<void> {
  await runCommand(['cp', '--reflink=always', '--no-dereference', '--no-target-directory', '--', from, to], {
    timeout_ms,
  });
}

/**
 * Tests whether reflinks work in this directory. The type of the file system is not enough to know that,
 * because reflinks can be switched off.
 */
async function hasReflinks({ directory, files }: ImagePath): Promise<boolean> {
  const [from, to] = [
    join(directory, `${probe_file_prefix}reflink`),
    join(directory, `${probe_file_prefix}reflink-copy`),
  ];
  const clear = () => Promise.all([from, to].map((path) => files.rm(path, { force: true })));
  try {
    await clear();
    await files.withFile(from, new_file, (file) => file.write(Buffer.alloc(4096, 1), 0));
    return await reflink(from, to).then(
      () => true,
      () => false,
    );
  } finally {
    await clear();
  }
}

export function createReflinkSnapshots(pathOf: (disk: DiskSpec) => ImagePath): Snapshots {
  const sync = ({ files }: ImagePath, path: string) =>
    files.withFile(path, constants.O_RDONLY | constants.O_NOFOLLOW, (file) => file.sync());
  return {
    async isPossible({ disk, snapshot }) {
      const where = pathOf(disk);
      const size_bytes = await imageSize(where);
      if (size_bytes === null) throw new DriverError('not-found', `"${where.path}" does not exist`);
      // A file that is still smaller than its disk gets no reflink. It is copied instead, which adds the
      // missing zeros.
      if (size_bytes < snapshot.size * 2 ** 20 || !(await hasReflinks(where))) return false;
      // Sync now, because the reflink would otherwise flush the cached data while the guest is paused.
      await sync(where, where.path);
      return true;
    },
    create: ({ disk, snapshot }) => reflink(pathOf(disk).path, temporaryPath(pathOf(snapshot))),
    async finish({ snapshot }) {
      const where = pathOf(snapshot);
      await sync(where, temporaryPath(where));
      await where.files.rename(temporaryPath(where), where.path);
      await where.files.syncDirectory(dirname(where.path));
    },
  };
}
