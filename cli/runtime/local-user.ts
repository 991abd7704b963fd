/**
 * Identifies the local user who runs the command. The result goes into the reason trail of its jobs, which is
 * Ganeti's record of who asked for a job and why.
 */
import { local_source } from '../../src/config/jobs/reason-trail.ts';
import type { Terminal } from './terminal.ts';

/**
 * Returns the entry as [source, user name, time in nanoseconds]. The name comes from the environment, so it
 * is only informational and proves nothing. Anyone who can reach the agent's socket has all rights.
 */
export function localUserReason({ env, now_ms }: Pick<Terminal, 'env' | 'now_ms'>): [string, string, number] {
  const uid = process.getuid?.();
  const name = env['SUDO_USER'] || env['LOGNAME'] || env['USER'] || (uid === 0 ? 'root' : `uid ${uid}`);
  return [local_source, name.slice(0, 64), now_ms() * 1_000_000];
}
