import { readdirSync } from 'node:fs';
import { isGenerationFile } from '../../src/drivers/storage/file/generation-files.ts';

/** The files in an instance's directory, except those that hold the generations of its replicas. */
export const imageNames = (dir: string): string[] =>
  readdirSync(dir).filter((name) => !isGenerationFile(name));
