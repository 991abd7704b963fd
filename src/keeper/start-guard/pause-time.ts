/**
 * When an agent that is still starting must pause the guests, on the host's boot-time clock. The keeper says so in the
 * environment. Keepers before revision 3 do not, and never tell their deadline, so the time is noted in a file for them.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Milliseconds, or `never` if the agent is not started by a reload. */
export const pause_variable = 'SKEIN_PAUSE_AT_MS';

/** The package's postinst writes this file too, because the agents of earlier releases do not. */
const notePath = (run_dir: string): string => join(run_dir, 'pause-at');

/** As for a running agent, this leaves 0.35 L to pause the guests. */
const share_of_lease = 0.65;

export function pauseTimeMs(now_ms: number, deadline_ms: number): number {
  return Math.round(now_ms + share_of_lease * (deadline_ms - now_ms));
}

export function notePauseTime(run_dir: string, pause_at_ms: number): void {
  try {
    writeFileSync(notePath(run_dir), `${pause_at_ms}\n`);
  } catch {
    // The next agent then finds an earlier time or none, and only pauses the guests sooner.
  }
}

/** Returns null if the guests need not be paused, and 0 if the lease may end at any moment. */
export function readPauseTime(
  env: Readonly<Record<string, string | undefined>>,
  run_dir: string,
): number | null {
  const told = env[pause_variable];
  if (told === 'never') return null;
  try {
    return Number(told ?? readFileSync(notePath(run_dir), 'latin1')) || 0;
  } catch {
    return 0;
  }
}
