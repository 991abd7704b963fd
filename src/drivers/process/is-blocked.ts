/**
 * Distinguishes a killed process that is blocked on I/O from one that is only slow to exit because the kernel
 * is freeing its memory.
 */

import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const sample_ms = 1_000;

/** The user and system time of all its threads, as in proc(5); null if the process is gone. */
async function usedTicks(pid: number): Promise<number | null> {
  const text = await readFile(`/proc/${pid}/stat`, 'latin1').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return null;
    throw error;
  });
  if (text === null) return null;
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return Number(fields[11]) + Number(fields[12]);
}

/** Whether the process exists and uses no processor time for a second. */
export async function isBlocked(pid: number): Promise<boolean> {
  const before = await usedTicks(pid);
  if (before === null) return false;
  await sleep(sample_ms);
  return (await usedTicks(pid)) === before;
}
