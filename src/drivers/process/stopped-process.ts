/** Processes that a signal such as SIGSTOP has stopped. */
import { readFileSync } from 'node:fs';
import { readThread } from './threads.ts';

export const isStoppedBySignal = (pid: number): boolean => readThread(pid, pid)?.state === 'T';

/**
 * A keeper without cgroups fences with SIGSTOP itself, so only a process in a keeper's cgroup is continued.
 */
export function continueProcess(pid: number): boolean {
  if (!isStoppedBySignal(pid)) return false;
  const groups = readFileSync(`/proc/${pid}/cgroup`, 'latin1');
  return /^\d+:(freezer)?:.*\/skein-[0-9a-f]+\/[^/\n]+$/m.test(groups) && process.kill(pid, 'SIGCONT');
}
