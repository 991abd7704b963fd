/**
 * What the host does for its keeper: it runs before everything else, and the host does not go to sleep under it. Both by
 * Debian's own programs, both worth a line in the log when they fail, and neither needed for a start. Its memory is not
 * locked: Node cannot, and no program can for another; a keeper that waits for swap for longer than W is what the
 * watchdog is for.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';

type Log = (message: string, fields?: Record<string, unknown>) => void;

const chrt_timeout_ms = 5_000;

/** Real-time, the lowest of it; what the keeper starts is ordinary again (`--reset-on-fork`). */
export function takePriority(log: Log): void {
  const argv = ['--all-tasks', '--reset-on-fork', '--rr', '--pid', '1', String(process.pid)];
  execFile('chrt', argv, { timeout: chrt_timeout_ms }, (error) => {
    if (error !== null) log('cannot set real-time priority', { error: error.message.trim() });
  });
}

/** As long as this process lives. */
export function inhibitSleep(log: Log): ChildProcess {
  const inhibit = [
    'systemd-inhibit',
    '--what=sleep',
    '--mode=block',
    '--who=skein',
    '--why=virtual machines',
  ];
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', '--', ...inhibit, 'sleep', 'infinity'], {
    stdio: 'ignore',
  });
  child.once('error', (error) => log('cannot prevent the host from suspending', { error: error.message }));
  child.once('exit', (status) => log('cannot prevent the host from suspending', { status }));
  return child;
}
