/** Finds the processes of this host by their arguments. */

import { readdir, readFile } from 'node:fs/promises';

/**
 * The ID of a process whose command line contains `text`; null if there is none. A zero byte separates the
 * arguments.
 */
export async function processWith(text: string): Promise<string | null> {
  for (const pid of await readdir('/proc')) {
    if (!/^\d+$/.test(pid)) continue;
    const line = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ESRCH') return '';
      throw error;
    });
    if (line.includes(text)) return pid;
  }
  return null;
}
