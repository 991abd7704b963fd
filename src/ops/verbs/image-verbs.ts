/**
 * The remote calls (verbs) with which jobs have a node work on disk images and ISOs. They are implemented in
 * src/node/local/images.
 */

import type { ImageFacts } from '../../drivers/image/types.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

export const image_verbs = {
  /** Empties the first CD-ROM drive of its guest, if that runs here. */
  'instance.eject': verb<{ instance: string; name: string; hypervisor: string }>({ lease: false }),
  /**
   * Reads a path or URL into this node's cache, as the image with this UUID. With `upload_of`, only a file
   * that this project (tenant) has uploaded is read.
   */
  'image.fetch': verb<
    { image: string; source: string; checksum: string | null; upload_of?: string },
    ImageFacts
  >({
    lease: false,
    abortable: true,
    attempt_minutes: 60,
  }),
  /** Downloads the file of checksums at `url`, and returns the checksum of the image at `source`. */
  'image.checksum': verb<{ url: string; source: string }, string>({ lease: false, abortable: true }),
  /** Copies an image of the catalog from another node. */
  'image.copy': verb<{ image: string; name: string }>({ lease: false, abortable: true, attempt_minutes: 60 }),
  /** Removes the files of this image, and of all that are not in the catalog. */
  'image.prune': verb<{ image: string }>({ lease: false }),
  /**
   * Writes an image, by name, path or URL, to an instance's first disk, or to `disk` if that is given. With
   * `from`, which needs `disk` and feature level 7, it is a path on that other node.
   */
  'os.image': verb<{ instance: string; image: string; disk?: PlacedDisk; from?: string }>({
    lease: true,
    writes: true,
    abortable: true,
    attempt_minutes: 60,
  }),
};
