/**
 * A step's program is the agent's child, which reads what it says. This gives the keeper what a parent would have: it learns
 * of its end, and takes it along when it dies itself, whatever the agent does then.
 */
import { spawn } from 'node:child_process';
import { isRunning } from './proc-stat.ts';

const poll_ms = 50;
/** Its input ends when the keeper does. $1: the process group. */
const script = 'read -r _; kill -KILL "-$1"';

/**
 * Watches the leader of a process group. Resolves when it has ended, or is tied to the keeper no more and is to be ended.
 * Rejects when it could not be tied.
 */
export function watchAdopted(pid: number, start_ticks: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const tie = spawn('/bin/sh', ['-c', script, 'skein-tie', String(pid)], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    const timer = setInterval(() => {
      if (!isRunning(pid, start_ticks)) tie.kill('SIGKILL');
    }, poll_ms);
    tie.on('error', reject).once('close', () => {
      clearInterval(timer);
      resolve();
    });
  });
}
