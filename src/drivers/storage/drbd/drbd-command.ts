/** Runs the programs of drbd-utils, and loads the kernel module. */

import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { readIfPresent } from './proc-status.ts';

/**
 * The timeout for a DRBD command. It is longer than DRBD's fence-peer handler may take, because promoting a
 * device to primary waits for that handler.
 */
const timeout_ms = 60_000;

export async function drbdsetup(...args: readonly (string | number)[]): Promise<string> {
  try {
    return (await runCommand(['drbdsetup', ...args.map(String)], { timeout_ms })).stdout;
  } catch (error) {
    if (!(error instanceof DriverError)) throw error;
    // Hide the shared secret, because the message quotes the command and ends up in logs and jobs.
    const message = error.message.replace(/--shared-secret=[^\s"]+/g, '--shared-secret=...');
    throw new DriverError(error.code, message.replace(/\s*\n\s*/g, ' '), error.hint);
  }
}

/** Works on the metadata of a minor that has no disk attached. */
export async function drbdmeta(minor: number, volume: string, ...args: readonly string[]): Promise<string> {
  const argv = ['drbdmeta', '--force', String(minor), 'v08', volume, 'flex-external', ...args];
  return (await runCommand(argv, { timeout_ms })).stdout;
}

/** Loads the DRBD kernel module if necessary, and resolves with its version. */
export async function loadModule(): Promise<string> {
  if ((await readIfPresent('/proc/drbd')) === '') await runCommand(['modprobe', 'drbd'], { timeout_ms });
  const [, version = 'unknown'] = /^version: (\S+)/.exec(await readIfPresent('/proc/drbd')) ?? [];
  if (!version.startsWith('8.4.'))
    throw new DriverError(
      'unsupported',
      `the DRBD module has version ${version}, but Skein needs 8.4`,
      'use the module that comes with the Linux kernel',
    );
  return version;
}
