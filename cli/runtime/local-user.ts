/** Who runs this command, for the reason trail of its jobs. */
import { local_source } from '../../src/config/jobs/reason-trail.ts';
import type { Terminal } from './terminal.ts';

/**
 * The name comes from the environment, so it informs and proves nothing. Whoever can reach the agent's socket
 * may do everything.
 */
export function localUserReason({ env, now_ms }: Pick<Terminal, 'env' | 'now_ms'>): [string, string, number] {
  const uid = process.getuid?.();
  const name = env['SUDO_USER'] || env['LOGNAME'] || env['USER'] || (uid === 0 ? 'root' : `uid ${uid}`);
  return [local_source, name.slice(0, 64), now_ms() * 1_000_000];
}
