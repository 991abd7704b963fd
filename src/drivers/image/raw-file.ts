/**
 * Converts an untrusted image of any format into a sparse raw file. As when an image is written to a guest's
 * disk, it is parsed without privileges, and is refused if it refers to other files.
 */

import { constants } from 'node:fs';
import { fillFile } from '../storage/copy/file-target.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';
import { openSource } from './open-image.ts';
import { savePieces } from './save.ts';

/**
 * @param target An empty file.
 * @param dir The directory for temporary files.
 * @throws DriverError
 */
export async function writeRawFile(
  source: string,
  target: string,
  dir: string,
  signal: AbortSignal,
): Promise<void> {
  const files = filesFor(target);
  const progress = (): void => undefined;
  await openSource(dir, source, Number.MAX_SAFE_INTEGER, { signal, progress }, async (image) => {
    if (image.kind === 'stream') return savePieces(files, target, image.pieces, progress);
    await files.withFile(target, constants.O_WRONLY, async (file) => {
      await file.grow(image.disk_bytes);
      if (image.kind === 'raw')
        return image.read((from) =>
          fillFile(file, from, image.disk_bytes, { signal, progress, zeroed: true }),
        );
      await image.writeTo({ path: target, size_mib: Math.ceil(image.disk_bytes / 2 ** 20) });
      await file.sync();
    });
  }).catch((error: Error) => {
    throw new DriverError('invalid', error.message);
  });
}
