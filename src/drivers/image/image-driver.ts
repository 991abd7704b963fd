/**
 * Assembles the image driver from its parts: the cache, the uploads, the readers and the cloud-init volumes.
 */

import { DriverError } from '../types.ts';
import { FileImageCache } from './image-cache.ts';
import { openFile, openSource } from './open-image.ts';
import { publishedChecksum } from './published-checksum.ts';
import { removeSeed, seedContents, writeSeed } from './seed.ts';
import type { ImageDriver } from './types.ts';
import { UploadStore } from './upload-store.ts';

/** Says which image an error is about, and adds its cause. */
export function imageError(name: string, error: unknown): DriverError {
  const { message, cause } = error as Error;
  const text = `image ${name}: ${message}${cause instanceof Error ? `: ${cause.message}` : ''}`;
  return error instanceof DriverError
    ? new DriverError(error.code, text, error.hint)
    : new DriverError('failed', text);
}

/**
 * @param dir holds the cache and temporary copies
 * @param seed_dir holds the cloud-init volumes of running guests
 */
export function createImageDriver(dir: string, seed_dir: string): ImageDriver {
  const cache = new FileImageCache(dir);
  return {
    directory: dir,
    cache,
    uploads: new UploadStore(dir),
    publishedChecksum,
    async open(source, most_bytes, task, use) {
      try {
        if (typeof source === 'string') return await openSource(dir, source, most_bytes, task, use);
        return await use(openFile(cache.pathOf(source.uuid), source, most_bytes, task));
      } catch (error) {
        throw imageError(typeof source === 'string' ? source : source.name, error);
      }
    },
    writeSeed: (instance, files, contents) => writeSeed(seed_dir, instance, files, contents),
    seedContents: (instance) => seedContents(seed_dir, instance),
    removeSeed: (instance) => removeSeed(seed_dir, instance),
  };
}
