import { readdir } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * The paths of the directories in a driver's runtime directory, which exists only once the driver has been
 * used.
 */
export async function guestDirectories(run_dir: string): Promise<readonly string[]> {
  try {
    const entries = await readdir(run_dir, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(run_dir, name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
    throw error;
  }
}
