/**
 * Removes the inherited OOM protection from child processes. The systemd unit protects Skein's own processes
 * (the agent and its supervisor) with a negative OOM score, which children inherit. Guests, hooks and OS
 * scripts must not keep it, or a host that is short of memory would kill its own services before any of them.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const scoreFile = (pid: number): string => `/proc/${pid}/oom_score_adj`;

/** Raises a negative score to 0. Returns the former score; null if nothing was changed. */
export function dropOomProtection(pid: number): number | null {
  try {
    const score = Number(readFileSync(scoreFile(pid), 'latin1'));
    if (score >= 0) return null;
    writeFileSync(scoreFile(pid), '0');
    return score;
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return null;
    throw error;
  }
}

/**
 * Runs `spawn` while this process is unprotected, so that the child inherits a score of 0. Changing the
 * child's score afterwards would miss the processes that it has started by then.
 */
export function withoutOomProtection<T>(spawn: () => T): T {
  const score = dropOomProtection(process.pid);
  try {
    return spawn();
  } finally {
    if (score !== null) writeFileSync(scoreFile(process.pid), String(score));
  }
}
