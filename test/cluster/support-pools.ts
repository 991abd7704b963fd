/** Reads the storage directories of a lab. */

import { readdirSync } from 'node:fs';
import { probe_file_prefix } from '../../src/drivers/health/types.ts';
import { isMarkerFile } from '../../src/drivers/storage/file/marker-files.ts';

/** Recognizes a pool's marker, and the files that the health checks create and delete at any time. */
export const isPoolFile = (name: string): boolean => isMarkerFile(name) || name.startsWith(probe_file_prefix);

/** Lists what a storage directory holds besides the pool's own files. */
export const storedIn = (directory: string): readonly string[] =>
  readdirSync(directory).filter((name) => !isPoolFile(name));
