/** Measures of progress for `runCommand`, for programs whose work grows with the size of a disk. */

import { readdir, readFile } from 'node:fs/promises';

/** One unit of progress. A script that is only polling for something reads far less than this in an hour. */
const step_bytes = 2 ** 30;

/** Reads a file in /proc/PID. Returns '' on failure, because a process may end at any moment. */
const readOf = (pid: string, name: string): Promise<string> =>
  readFile(`/proc/${pid}/${name}`, 'latin1').catch(() => '');

/**
 * Returns how many GiB a program and its process group have read and written. Children that have ended are
 * included, because Linux adds their counters to their parent's.
 */
export async function movedGib({ pid }: { readonly pid: number }): Promise<number> {
  let bytes = 0;
  for (const entry of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const stat = await readOf(entry, 'stat');
    const [, , group] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    if (Number(group) !== pid) continue;
    for (const [, count] of (await readOf(entry, 'io')).matchAll(/^[rw]char: (\d+)/gm))
      bytes += Number(count);
  }
  return bytes / step_bytes;
}

/** Returns the last percentage that a program has printed in the format of `rbd`, such as "42% complete". */
export const printedPercent = async ({ stderr }: { readonly stderr: string }): Promise<number> =>
  Number(stderr.match(/\d+(?=% complete)/g)?.at(-1) ?? 0);
