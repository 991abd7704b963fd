/**
 * Gives the keeper, the supervisor process that fences the host's guests, real-time priority, and prevents
 * the host from suspending, so that fencing happens on time. Both use standard programs. A failure is logged,
 * but does not stop the keeper.
 *
 * The keeper's memory is not locked, because Node cannot do that and no other program can do it on Node's
 * behalf. If the keeper waits for swap for too long, the watchdog resets the host.
 */
import { type ChildProcess, execFile, spawn } from 'node:child_process';

type Log = (message: string, fields?: Record<string, unknown>) => void;

const chrt_timeout_ms = 5_000;

/** Takes the lowest real-time priority. The keeper's children get normal priority (`--reset-on-fork`). */
export function takePriority(log: Log): void {
  const argv = ['--all-tasks', '--reset-on-fork', '--rr', '--pid', '1', String(process.pid)];
  execFile('chrt', argv, { timeout: chrt_timeout_ms }, (error) => {
    if (error !== null) log('cannot set real-time priority', { error: error.message.trim() });
  });
}

/** Prevents the host from suspending for as long as the keeper runs. */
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
