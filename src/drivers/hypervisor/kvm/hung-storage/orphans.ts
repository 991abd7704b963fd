/**
 * Finds killed guests that are still blocked on their storage and that an earlier keeper (the host's
 * supervisor process) had started. The current keeper does not list them, but their writes may still reach
 * the disks. They were killed before this agent started, so /proc is searched only once.
 */
import { readdirSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { readThread, readThreads } from '../../../process/threads.ts';

function isDying(pid: number): boolean {
  try {
    return readThread(pid, pid)?.is_dying === true;
  } catch {
    // The processes of other users may be hidden.
    return false;
  }
}

/**
 * Returns a function that checks whether such a dying process has `log_file` as its standard output, even if
 * that file was removed.
 */
export function createOrphanCheck(): (log_file: string) => Promise<boolean> {
  let pids: readonly number[] | undefined;
  return async (log_file) => {
    pids = (pids ?? readdirSync('/proc').map(Number).filter(Number.isInteger)).filter(isDying);
    const links = pids.flatMap((pid) => readThreads(pid).map(({ id }) => `/proc/${pid}/task/${id}/fd/1`));
    const outputs = await Promise.all(links.map((link) => readlink(link).catch(() => '')));
    return outputs.some((output) => output.startsWith(log_file));
  };
}
