/** The schema of catalog images, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkImageName } from '../validate.ts';

/** A disk image or an ISO in the catalog. */
export const image = z.strictObject({
  /**
   * The image's file on the nodes is named after this UUID, so that it is not confused with a later image of
   * the same name.
   */
  uuid: is.id,
  name: is.checked(checkImageName),
  /** The name of the project that owns it. */
  project: z.exactOptional(is.name),
  /** The URL or path that it was added from. */
  source: is.text,
  format: z.enum(['raw', 'qcow2', 'vmdk', 'vdi', 'vhd', 'vhdx', 'iso']),
  /** The checksum of the file after it was unpacked. */
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  file_bytes: is.ordinal,
  /** The size of the virtual disk that the image contains. */
  disk_bytes: is.ordinal,
  /** The uuids of the nodes that stored it when it was added. Others may have it too. */
  nodes: z.array(is.id).max(16),
});
