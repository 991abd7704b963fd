/** Reads the storage directories of a lab. */

import { readdirSync } from 'node:fs';
import { isMarkerFile } from '../../src/drivers/storage/file/marker-files.ts';

/** Lists what a storage directory holds besides its marker. */
export const storedIn = (directory: string): readonly string[] =>
  readdirSync(directory).filter((name) => !isMarkerFile(name));
