/**
 * Writes the pieces of an image to a sparse file, without filling its file system, which may also hold the
 * Raft log.
 */

import { constants } from 'node:fs';
import { dirname } from 'node:path';
import type { StorageFiles } from '../storage/storage-files.ts';
import { piece_bytes } from './source.ts';
import type { ImagePiece } from './types.ts';

const reserve_bytes = 512 << 20;
const check_every_bytes = 64 << 20;
/** Saving fails if less than this is free. */
export const kept_free_bytes = reserve_bytes + check_every_bytes;
const zeros = Buffer.alloc(piece_bytes);

/** A failure to write on this host, which reading the source again would not fix. */
export class SaveError extends Error {}

async function needSpace(files: StorageFiles, directory: string): Promise<void> {
  const { bavail, bsize } = await files.statfs(directory);
  if (bavail * bsize < kept_free_bytes)
    throw new SaveError(`${directory} is nearly full; Skein keeps ${reserve_bytes >> 20} MiB of it free`);
}

/**
 * Writes pieces to a file. If the first piece has the offset 0, the file is replaced. Otherwise it is
 * continued. The file is readable for all users, so that the unprivileged parser can read it. The mode of its
 * directory keeps other users out.
 */
export async function savePieces(
  files: StorageFiles,
  path: string,
  pieces: AsyncIterable<ImagePiece>,
  onSaved: (end: number, size_bytes: number | null) => void,
): Promise<void> {
  const local = (error: Error): never => {
    throw new SaveError(`cannot write ${path}: ${error.message}`);
  };
  const file = await files.open(path, constants.O_RDWR | constants.O_CREAT).catch(local);
  try {
    let unchecked_bytes = check_every_bytes;
    let end = 0;
    for await (const { offset, bytes, size_bytes } of pieces) {
      if (offset === 0) await files.withFile(path, 'w', () => Promise.resolve()).catch(local);
      end = offset + bytes.length;
      if (!bytes.equals(zeros.subarray(0, bytes.length))) {
        if (unchecked_bytes >= check_every_bytes) {
          // Gigabytes of unwritten data would later delay the writes of the Raft log.
          await file.sync().catch(local);
          await needSpace(files, dirname(path));
          unchecked_bytes = 0;
        }
        await file.write(bytes, offset).catch(local);
        unchecked_bytes += bytes.length;
      }
      onSaved(end, size_bytes);
    }
    await file.grow(end).catch(local);
    await file.sync().catch(local);
    await files.chmod(path, 0o644).catch(local);
  } finally {
    await file.close();
  }
}
