/**
 * Runs "trials": it starts a QEMU that has no disks and whose CPUs never run, and queries its monitor. The
 * answers are cached until the QEMU binary is replaced.
 */
import { randomUUID } from 'node:crypto';
import { mkdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { outputTail, runCommand } from '../../../process/run-command.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { Accelerator } from '../../types.ts';
import { pause } from '../guest-monitor.ts';
import { connectQmp, type QmpClient } from '../qmp.ts';

const start_timeout_ms = 20_000;
/** A trial may send a hundred commands, each with its own timeout, and must succeed on a busy host too. */
const trial_timeout_ms = 120_000;
const retry_ms = 20;
const max_remembered = 64;

type Ask<T> = (client: QmpClient) => Promise<T>;

export function acceleratorOption(accel: Accelerator['accel']): readonly string[] {
  return ['-accel', accel === 'kvm' ? 'kvm' : 'tcg,tb-size=1'];
}

/**
 * Starts QEMU with stopped CPUs and runs `ask` on its monitor. If QEMU refuses to start, returns its error
 * output instead.
 */
async function trial<T>(argv: readonly string[], run_dir: string, ask: Ask<T>): Promise<T | string> {
  await mkdir(run_dir, { recursive: true, mode: 0o700 });
  const socket = join(run_dir, `.${randomUUID().slice(0, 8)}`);
  // Without `wait=on`, QEMU's main thread and its monitor thread can both try to accept an early connection,
  // and one of them then hangs.
  const monitor = `unix:${socket.replaceAll(',', ',,')},server=on,wait=on`;
  const bare = ['-S', '-nodefaults', '-no-user-config', '-display', 'none', '-m', '16', '-qmp', monitor];
  const abort = new AbortController();
  const options = { timeout_ms: trial_timeout_ms, allow_failure: true, signal: abort.signal };
  let ended = false;
  // The timeout program ends this QEMU even if the agent dies first.
  const process = runCommand(['timeout', '--signal=KILL', '130', ...argv, ...bare], options).finally(() => {
    ended = true;
  });
  process.catch(() => undefined);
  try {
    const deadline_ms = steadyMs() + start_timeout_ms;
    while (!ended) {
      if (steadyMs() > deadline_ms)
        throw new DriverError('timeout', `${argv[0]} did not start within ${start_timeout_ms / 1000} s`);
      // Connecting fails while QEMU has not created the socket yet, and also if QEMU is exiting.
      const client = await connectQmp(socket, { timeout_ms: start_timeout_ms }).catch(() => null);
      if (client !== null) return await ask(client).finally(() => client.close());
      await pause(retry_ms);
    }
    const { stderr, code } = await process;
    const errors = stderr.replace(/^.*QEMU waiting for connection.*\n/m, '');
    return outputTail(errors, 3).replaceAll('\n', ' ') || `QEMU exited with status ${code}`;
  } finally {
    abort.abort();
    await process.catch(() => undefined);
    await rm(socket, { force: true });
  }
}

/**
 * Returns a function that runs a cached trial, given QEMU's path and options. That function resolves with an
 * error text if QEMU refuses to start.
 */
export function createTrials<T extends object>(
  run_dir: string,
  ask: Ask<T>,
): (argv: readonly [string, ...string[]]) => Promise<T | string> {
  /** Trials that succeeded or are under way, by QEMU binary and options. */
  const trials = new Map<string, Promise<T | string>>();
  return async (argv) => {
    const { ino, ctimeMs } = await stat(argv[0]);
    const key = JSON.stringify([ino, ctimeMs, argv]);
    if (trials.size >= max_remembered) trials.clear();
    const answer = trials.get(key) ?? trial(argv, run_dir, ask);
    trials.set(key, answer);
    const forget = () => trials.delete(key);
    answer.then((found) => typeof found === 'string' && forget(), forget);
    return await answer;
  };
}
