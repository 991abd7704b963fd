/**
 * Post-copy: a guest goes on elsewhere before all of its memory is there. What it touches first is fetched
 * first, from the process that it came from, which stands still and stays until the copy has everything.
 *
 * Guarantees: a guest counts as handed over only when QEMU has begun to send it as post-copy does. From there
 * on it does not start the guest here again, whatever fails. A lost connection is made anew for as long as
 * there is hope; the guest waits.
 */

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { postcopy_capability } from '../../../../config/hypervisors/common-parameters.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { MigrationProgress } from '../../types.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { command_timeout_ms, pause, type Talk } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { freePort, ports_tried } from './migration-disks.ts';
import {
  capabilitiesOf,
  hasEnded,
  isKnown,
  isTimeout,
  type MigrationInfo,
  migrationFailure,
  ProgressWatch,
  query,
  readSentTo,
  setCapabilities,
  unknownStatus,
  uriHost,
} from './migration-info.ts';

const poll_ms = 100;
const retry_ms = 1_000;
/** A connection over which nothing comes for so long is taken for lost. */
const stalled_ms = 10_000;
/** The guest waits meanwhile. Longer than T: a host that is lost is known to be by then. */
const give_up_ms = 30_000;

/** By the prefix, because QEMU keeps adding phases. */
export const isPostcopy = ({ status }: MigrationInfo): boolean => status?.startsWith('postcopy-') === true;

/**
 * Whether a guest need not wait any longer for its memory to be sent ahead. One that runs meanwhile: once all
 * was sent, and what it has written since is too much for a short stop. QEMU sends the rest ahead all the
 * same where that has become little by then. One that stands still: at once.
 */
export function isTimeForPostcopy({ status, ram }: MigrationInfo, live: boolean): boolean {
  return status === 'active' && (ram?.['dirty-sync-count'] ?? 0) >= (live ? 2 : 1);
}

/**
 * Whether all is sent but memory that can follow, and this guest stands still for good. QEMU says
 * `postcopy-active` before it has stopped the guest, and lets it go on again if sending what it needs first
 * fails; memory is sent after that only.
 * @param run_state QEMU's own name of it
 */
export function isHandedOver({ status, ram }: MigrationInfo, run_state: string): boolean {
  return status === 'postcopy-active' && run_state === 'finish-migrate' && (ram?.['postcopy-bytes'] ?? 0) > 0;
}

/** Where a copy listens, for when it has to do so again. */
const listenFile = (files: GuestFiles): string => join(files.migration_key, 'listens.json');

/**
 * Prepares a copy that does not listen yet. Resolves with why it cannot get its memory later; null: it can.
 */
export async function preparePostcopy(
  client: QmpClient,
  files: GuestFiles,
  host: string,
  first_port: number,
): Promise<string | null> {
  await writeFile(listenFile(files), JSON.stringify({ host, first_port }));
  try {
    await setCapabilities(client, { [postcopy_capability]: true });
    return null;
  } catch (error) {
    if (!(error instanceof DriverError) || error.code === 'timeout') throw error;
    return `${error.message}; post-copy needs userfaultfd in the kernel, and in the sandbox also QEMU 8.0 or the sysctl vm.unprivileged_userfaultfd=1`;
  }
}

/** What {@link preparePostcopy} found, of a copy that listens already. */
export async function postcopyRefusal(client: QmpClient): Promise<string | null> {
  return (await capabilitiesOf(client)).get(postcopy_capability) === true
    ? null
    : 'QEMU on the target node refused it';
}

/** null: it does not answer now. */
const ask = (talk: Talk): Promise<MigrationInfo | null> =>
  talk(query).catch((error: unknown) => {
    if (isTimeout(error)) return null;
    throw error;
  });

/** As {@link import('../../types.ts').Postcopy.sendRest}. */
export async function sendRest(
  talk: Talk,
  files: GuestFiles,
  listen: () => Promise<number>,
  onProgress: (progress: MigrationProgress) => void,
  signal: AbortSignal,
): Promise<void> {
  const progress = new ProgressWatch('memory', onProgress);
  let why = 'no data could be sent';
  for (;;) {
    const info = await ask(talk);
    if (info?.status === 'completed') return;
    if (info !== null && !isKnown(info)) why = unknownStatus(info).message;
    if (info !== null && hasEnded(info)) throw migrationFailure('post-copy', info);
    if (info?.ram !== undefined) progress.update(info.ram.transferred, info.ram.remaining);
    if (signal.aborted) throw new DriverError('failed', 'post-copy was canceled');
    if (progress.stalled_ms > give_up_ms)
      throw new DriverError('failed', `post-copy made no progress for ${give_up_ms / 1000} s: ${why}`);
    if (info?.status === 'postcopy-paused') {
      try {
        const uri = `tcp:${uriHost((await readSentTo(files)).host)}:${await listen()}`;
        await talk((client) => client.execute('migrate', { uri, resume: true }, command_timeout_ms));
      } catch (error) {
        why = (error as Error).message;
      }
      await pause(retry_ms);
    } else if (info?.status === 'postcopy-active' && progress.stalled_ms > stalled_ms) {
      await talk((client) => pausePostcopy(client));
      await pause(retry_ms);
    } else await pause(poll_ms);
  }
}

/** Has QEMU take its connection for lost; it may know by itself. */
async function pausePostcopy(client: QmpClient): Promise<void> {
  await client.executeNow('migrate-pause', undefined, command_timeout_ms).catch((error: unknown) => {
    if (!(error instanceof DriverError) || error.code === 'timeout') throw error;
  });
}

/** As {@link import('../../types.ts').Postcopy.listenAgain}. */
export async function listenAgain(talk: Talk, files: GuestFiles): Promise<number> {
  const { host, first_port } = JSON.parse(await readFile(listenFile(files), 'utf8')) as {
    readonly host: string;
    readonly first_port: number;
  };
  return talk(async (client) => {
    await pausePostcopy(client);
    for (let tried = 0; ; tried += 1) {
      const port = first_port === 0 ? await freePort(host) : first_port + tried;
      const uri = `tcp:${uriHost(host)}:${port}`;
      try {
        await client.executeNow('migrate-recover', { uri }, command_timeout_ms);
        return port;
      } catch (error) {
        const taken = error instanceof DriverError && /in use|available port/i.test(error.message);
        if (!taken || tried + 1 >= ports_tried) throw error;
      }
    }
  });
}

/** As {@link import('../../types.ts').Postcopy.isWhole}. */
export async function isWhole(talk: Talk, timeout_ms: number): Promise<boolean> {
  for (const until_ms = steadyMs() + timeout_ms; ; ) {
    const info = await ask(talk);
    if (info !== null && hasEnded(info)) return info.status !== 'failed';
    // An answer of false would have the guest restarted.
    if (info !== null && !isKnown(info) && steadyMs() >= until_ms) throw unknownStatus(info);
    // Nobody connects any more.
    if (info?.status === 'postcopy-paused' || steadyMs() >= until_ms) return false;
    await pause(poll_ms);
  }
}
