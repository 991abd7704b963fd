/** Writes a file of unknown size under a temporary name, and renames it when it is complete. */

import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { CliError } from '../../runtime/exit-status.ts';

export type Write = (bytes: Buffer) => void;

const check_every_bytes = 4 << 20;
const max_reserve_bytes = 2 ** 31;

/**
 * Throws if the file system is nearly full. A guest can create a sparse file of any size, and extracting it
 * must not fill the file system, which may hold the cluster's state.
 */
function needSpace(directory: string): void {
  const { bavail, blocks, bsize } = fs.statfsSync(directory);
  if (bavail * bsize < Math.min(max_reserve_bytes, (blocks * bsize) / 10))
    throw new CliError(`${directory} is nearly full`, 'free some space, or choose another --output');
}

function needReplaceable(path: string, force: boolean): void {
  const found = fs.lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return;
  if (!found.isFile()) throw new CliError(`${path} is not a regular file`, 'name a new file with --output');
  if (!force) throw new CliError(`${path} already exists`, 'the same command with --force to replace it');
}

async function fillAndRename<T>(
  path: string,
  force: boolean,
  fill: (write: Write) => Promise<T>,
): Promise<T> {
  needReplaceable(path, force);
  const partial = join(dirname(path), `skein-${randomUUID().slice(0, 8)}.partial`);
  const file = fs.openSync(partial, 'wx', 0o600);
  let unchecked_bytes = 0;
  try {
    const result = await fill((bytes) => {
      fs.writeFileSync(file, bytes);
      unchecked_bytes += bytes.length;
      if (unchecked_bytes < check_every_bytes) return;
      unchecked_bytes = 0;
      needSpace(dirname(path));
    });
    fs.fsyncSync(file);
    needReplaceable(path, force);
    fs.renameSync(partial, path);
    return result;
  } finally {
    fs.closeSync(file);
    fs.rmSync(partial, { force: true });
  }
}

export function withOutputFile<T>(
  path: string,
  force: boolean,
  fill: (write: Write) => Promise<T>,
): Promise<T> {
  return fillAndRename(path, force, fill).catch((error: NodeJS.ErrnoException) => {
    if (error.syscall === undefined) throw error;
    throw new CliError(`cannot write ${path}: ${error.message}`, 'choose another --output');
  });
}
