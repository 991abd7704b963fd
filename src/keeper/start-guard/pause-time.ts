/**
 * The time at which a node's agent that is still starting must pause the HA-managed guests. Otherwise the
 * keeper, the host's supervisor process, would kill them when the host's lease expires. The time is on the
 * host's boot-time clock. Each agent under an older keeper, which does not pause guests itself, writes it to
 * a file for the next agent. A keeper of revision 3 passes it in the environment instead, but only when it
 * was told to restart the agent.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The variable holds the time in milliseconds, or `never`, which also keeps the agents of release 0.2.0 from
 * pausing.
 */
export const pause_variable = 'SKEIN_PAUSE_AT_MS';

/** The package's postinst writes this file too, because the agents of earlier releases do not. */
const notePath = (run_dir: string): string => join(run_dir, 'pause-at');

/**
 * Guests are paused after this share of the lease, as a running agent does. The rest is the time for pausing
 * them.
 */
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

/**
 * Returns the time at which to pause the guests. It returns 0 if that time is unknown, because the lease may
 * then end at any moment.
 */
export function readPauseTime(env: Readonly<Record<string, string | undefined>>, run_dir: string): number {
  const told = env[pause_variable];
  try {
    return (
      Number(told === undefined || told === 'never' ? readFileSync(notePath(run_dir), 'latin1') : told) || 0
    );
  } catch {
    return 0;
  }
}
