/** Returns whether a signal such as SIGSTOP has stopped the process. */
import { readFileSync } from 'node:fs';
import { readThread } from './threads.ts';

export const isStoppedBySignal = (pid: number): boolean => readThread(pid, pid)?.state === 'T';

/**
 * Sends SIGCONT to a stopped process, and returns whether it did. Only a process in a cgroup of the keeper
 * (the supervisor that starts guests) is continued, because a keeper without cgroups uses SIGSTOP itself for
 * fencing.
 */
export function continueProcess(pid: number): boolean {
  if (!isStoppedBySignal(pid)) return false;
  const groups = readFileSync(`/proc/${pid}/cgroup`, 'latin1');
  return /^\d+:(freezer)?:.*\/skein-[0-9a-f]+\/[^/\n]+$/m.test(groups) && process.kill(pid, 'SIGCONT');
}
