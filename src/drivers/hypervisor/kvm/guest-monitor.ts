/**
 * Helpers for short exchanges with a guest's QEMU monitor (QMP). Each exchange uses its own connection,
 * because the monitor serves one client at a time.
 */

import { existsSync } from 'node:fs';
import { logTail } from '../../process/log-tail.ts';
import { steadyMs } from '../../process/steady-clock.ts';
import { DriverError } from '../../types.ts';
import type { GuestFiles } from './guest-directory.ts';
import { connectQmp, type QmpClient } from './qmp.ts';
import { wasLeftRunning } from './resumed-marker.ts';

const retry_ms = 20;

export const pause = (delay_ms: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, delay_ms));

/** Connects to the guest's monitor, runs `act`, and disconnects. */
export async function withMonitor<T>(
  files: GuestFiles,
  timeout_ms: number,
  act: (client: QmpClient) => Promise<T>,
): Promise<T> {
  const client = await connectQmp(files.qmp, { timeout_ms });
  try {
    return await act(client);
  } finally {
    client.close();
  }
}

/** Returns the guest's run state, as QEMU names it. */
export async function queryStatus(client: QmpClient, timeout_ms: number): Promise<string> {
  const answer = (await client.execute('query-status', undefined, timeout_ms)) as
    | { status?: unknown }
    | undefined;
  if (typeof answer?.status === 'string') return answer.status;
  throw new DriverError('failed', `QMP query-status answered ${JSON.stringify(answer)}`);
}

/** Whether somebody other than Skein has paused the guest through its monitor. */
export async function isPausedByOthers(
  client: QmpClient,
  files: GuestFiles,
  timeout_ms: number,
): Promise<boolean> {
  return wasLeftRunning(files.qmp) && (await queryStatus(client, timeout_ms)) === 'paused';
}

/**
 * Stops the guest's CPUs and drains its I/O. If an administrator has paused the guest, both are done already.
 * No `stop` is sent then, so that Skein does not take the pause for its own and resume the guest later.
 */
export async function stopForFencing(
  client: QmpClient,
  files: GuestFiles,
  timeout_ms: number,
): Promise<void> {
  if (!(await isPausedByOthers(client, files, timeout_ms)))
    await client.execute('stop', undefined, timeout_ms);
}

export async function qemuSaid(files: GuestFiles): Promise<string> {
  const said = (await logTail(files.qemu_log)).trim();
  return said === '' ? '' : `: ${said}`;
}

/**
 * Connects to the monitor of a QEMU that has just been started. Throws if the process exits or the timeout
 * expires first.
 */
export async function firstContact(
  files: GuestFiles,
  timeout_ms: number,
  lives: () => Promise<boolean>,
): Promise<QmpClient> {
  const deadline_ms = steadyMs() + timeout_ms;
  for (;;) {
    if (existsSync(files.qmp)) {
      try {
        return await connectQmp(files.qmp, { timeout_ms: Math.max(1, deadline_ms - steadyMs()) });
      } catch (error) {
        // The socket file exists a moment before QEMU listens on it.
        if (steadyMs() >= deadline_ms) throw error;
      }
    }
    if (!(await lives())) throw new DriverError('failed', `QEMU exited immediately${await qemuSaid(files)}`);
    if (steadyMs() >= deadline_ms) {
      const said = await qemuSaid(files);
      throw new DriverError('timeout', `QEMU did not open its monitor within ${timeout_ms / 1000} s${said}`);
    }
    await pause(retry_ms);
  }
}

/**
 * Makes a guest's NICs announce their MAC addresses, so that the network switches learn the guest's new
 * location.
 */
export async function announce(client: QmpClient, timeout_ms: number): Promise<void> {
  await client.execute('announce-self', { initial: 50, max: 550, rounds: 5, step: 100 }, timeout_ms);
}

export const command_timeout_ms = 5_000;

/**
 * Runs `act` on a guest's monitor, after all earlier uses have finished. Each use must be short, so that a
 * pause never has to wait for a whole migration.
 */
export type Talk = <T>(act: (client: QmpClient) => Promise<T>) => Promise<T>;

export async function majorVersion(client: QmpClient): Promise<number> {
  const answer = await client.execute('query-version', undefined, command_timeout_ms);
  return (answer as { readonly qemu: { readonly major: number } }).qemu.major;
}
