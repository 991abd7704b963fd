/** The marker of a directory is an empty file, so that it is created atomically and needs no free blocks. */

import { constants } from 'node:fs';
import { basename, join } from 'node:path';
import { DriverError } from '../../types.ts';
import { filesIn } from '../storage-files.ts';
import type { PoolMarkers } from '../types.ts';
import { codeOf } from './image-path.ts';

const prefix = '.skein-pool-';

export const isMarkerFile = (path: string): boolean => basename(path).startsWith(prefix);

export const marker_files: PoolMarkers = {
  // NFS remembers for a while that a name was missing, but it checks again when a directory is listed.
  async read(directory) {
    const names = await filesIn(directory)
      .readdir(directory)
      .catch((error: unknown) => {
        if (codeOf(error) === 'ENOTDIR') throw new DriverError('invalid', `${directory} is not a directory`);
        if (codeOf(error) !== 'ENOENT') throw error;
        throw new DriverError('not-found', `directory ${directory} does not exist: create or mount it`);
      });
    return names.filter(isMarkerFile).map((name) => name.slice(prefix.length));
  },
  async add(directory, marker) {
    const flags = constants.O_CREAT | constants.O_WRONLY | constants.O_NOFOLLOW;
    await filesIn(directory).withFile(join(directory, prefix + marker), flags, (file) => file.sync());
    await filesIn(directory).syncDirectory(directory);
  },
  async remove(directory, marker) {
    await filesIn(directory).rm(join(directory, prefix + marker), { force: true });
    await filesIn(directory).syncDirectory(directory);
  },
};
