/**
 * Disk template `mirror`: an image file on each of two hosts, which are kept alike by others (docs/mirror.md). This is one
 * host's copy.
 */

import { createImageFileDriver, type ImageFileOptions } from './image-file.ts';
import type { StorageDriver } from './types.ts';

/** Creates the driver of template `mirror`. */
export const createMirrorStorageDriver = (options: ImageFileOptions): StorageDriver =>
  createImageFileDriver('mirror', options);
