/** The schema of catalog images, as they appear in commands. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkImageName } from '../validate.ts';

export const max_former_uuids = 16;

/** A disk image or an ISO in the catalog. */
export const image = z.strictObject({
  /**
   * The image's file on the nodes is named after this UUID, so that it is not confused with a later image of
   * the same name.
   */
  uuid: is.id,
  /**
   * The UUIDs of the builds that a refresh has replaced, the latest first. A saved Terraform plan may still
   * refer to them.
   */
  former_uuids: z.exactOptional(z.array(is.id).max(max_former_uuids)),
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

/** Credentials are refused, because anyone who may read the configuration would see them. */
const location = z
  .string()
  .max(1024)
  .regex(/^[^\s@]+$/, 'expected a URL or a path without credentials');

/** The settings of an entry of the cluster parameter `image_sources`. named-images.ts explains them. */
export const image_source_fields = {
  mirror: z.exactOptional(location.regex(/^https?:\/\//, 'expected an http or https URL')),
  url: z.exactOptional(location),
  checksums: z.exactOptional(location),
  user: z.exactOptional(z.string().regex(/^\w[\w.-]{0,31}$/, 'expected the name of a user')),
  memory: z.exactOptional(z.int().min(1)),
  cpu_level: z.exactOptional(z.int().min(1).max(4)),
};

export const image_sources = z
  .record(is.shortKey, z.strictObject(image_source_fields))
  .refine((sources) => Object.keys(sources).length <= 100, 'expected 100 image sources at most');
