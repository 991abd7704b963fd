/** Directories for backup targets that exist only for a while. Nothing outside `root` can be removed. */

import { join } from 'node:path';
import { filesIn } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import type { TemporaryDirectories } from './types.ts';

export function createTemporaryDirectories(root: string): TemporaryDirectories {
  function pathOf(name: string): string {
    if (/^[\w-]+$/.test(name)) return join(root, name);
    throw new DriverError('invalid', `invalid name of a directory: ${JSON.stringify(name)}`);
  }
  return { pathOf, remove: (name) => filesIn(root).rm(pathOf(name), { recursive: true, force: true }) };
}
