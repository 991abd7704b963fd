/**
 * A program that a job runs is a child of the node's agent, because the agent reads its output. The keeper,
 * the host's supervisor process, adopts it so that it can kill it when the host is fenced. This file lets the
 * keeper notice the program's exit, and makes the program die with the keeper, whatever the agent does.
 */
import { spawn } from 'node:child_process';
import { isRunning } from './proc-stat.ts';

const poll_ms = 50;
/** This shell script kills the process group $1 when its input closes, which happens when the keeper dies. */
const script = 'read -r _; kill -KILL "-$1"';

/**
 * Watches the leader of a process group. Resolves when the leader has exited, or when the shell has, in which
 * case the caller must kill the group. Rejects if the shell cannot be started.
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
