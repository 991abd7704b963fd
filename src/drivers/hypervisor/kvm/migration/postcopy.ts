/**
 * Post-copy migration, in which a guest resumes on the target before all of its memory has arrived. Pages
 * that the guest touches are fetched on demand from the source's QEMU, which stays paused until the target
 * has everything.
 *
 * A guest counts as handed over only when QEMU has begun to send memory in post-copy mode. From then on, QEMU
 * never resumes the guest on the source by itself, whatever fails. A lost connection is re-established until
 * a timeout expires, and the guest waits meanwhile.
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
/** A connection that carries no data for this long is considered lost. */
const stalled_ms = 10_000;
/**
 * Post-copy is given up after this long without progress. The guest waits meanwhile. This is longer than the
 * default failover timeout of 25 s, so that a failed host has normally been recognized as lost by then.
 */
const give_up_ms = 30_000;

/** Returns whether the migration is in post-copy. It matches the prefix, because QEMU keeps adding phases. */
export const isPostcopy = ({ status }: MigrationInfo): boolean => status?.startsWith('postcopy-') === true;

/**
 * Returns whether to switch to post-copy now. For a live migration, that is after the first full pass over
 * the memory, if the guest has meanwhile written too much for a short pause. If little is left by the time of
 * the switch, QEMU still finishes without post-copy. For a paused guest, the switch happens at once.
 */
export function isTimeForPostcopy({ status, ram }: MigrationInfo, live: boolean): boolean {
  return status === 'active' && (ram?.['dirty-sync-count'] ?? 0) >= (live ? 2 : 1);
}

/**
 * Returns whether only memory is left to send, and the guest is paused on the source for good. The status
 * `postcopy-active` is not enough. QEMU reports it before it has stopped the guest, and resumes the guest if
 * sending the device state fails. Post-copy memory is sent only after that step.
 * @param run_state The guest's run state, as QEMU names it.
 */
export function isHandedOver({ status, ram }: MigrationInfo, run_state: string): boolean {
  return status === 'postcopy-active' && run_state === 'finish-migrate' && (ram?.['postcopy-bytes'] ?? 0) > 0;
}

/**
 * The file that records the host and first port on which the target listens, in case it must listen again
 * after a lost connection.
 */
const listenFile = (files: GuestFiles): string => join(files.migration_key, 'listens.json');

/**
 * Enables post-copy in a target QEMU that is not listening yet. Resolves with the reason why post-copy is
 * impossible, or with null if it is possible.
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

/** Returns the outcome of an earlier {@link preparePostcopy}, for a target QEMU that is already listening. */
export async function postcopyRefusal(client: QmpClient): Promise<string | null> {
  return (await capabilitiesOf(client)).get(postcopy_capability) === true
    ? null
    : 'QEMU on the target node refused it';
}

/** Queries the migration status. Resolves with null if QEMU does not answer in time. */
const ask = (talk: Talk): Promise<MigrationInfo | null> =>
  talk(query).catch((error: unknown) => {
    if (isTimeout(error)) return null;
    throw error;
  });

/**
 * Waits on the source until the rest of the guest's memory has been sent, and reconnects if the connection is
 * lost. It implements {@link import('../../types.ts').Postcopy.sendRest}.
 */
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

/**
 * Makes QEMU treat its post-copy connection as lost. A refusal is ignored, because QEMU may have noticed the
 * loss already.
 */
export async function pausePostcopy(client: QmpClient): Promise<void> {
  await client.executeNow('migrate-pause', undefined, command_timeout_ms).catch((error: unknown) => {
    if (!(error instanceof DriverError) || error.code === 'timeout') throw error;
  });
}

/**
 * Makes the target's QEMU listen again after a lost connection, and resolves with the port. It implements
 * {@link import('../../types.ts').Postcopy.listenAgain}.
 */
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

/**
 * Resolves with whether all of the guest's memory has arrived on the target, after waiting up to
 * `timeout_ms`. It implements {@link import('../../types.ts').Postcopy.isWhole}.
 */
export async function isWhole(talk: Talk, timeout_ms: number): Promise<boolean> {
  for (const until_ms = steadyMs() + timeout_ms; ;) {
    const info = await ask(talk);
    if (info !== null && hasEnded(info)) return info.status !== 'failed';
    // Throw for an unknown status instead of returning false, which would cause the guest to be restarted.
    if (info !== null && !isKnown(info) && steadyMs() >= until_ms) throw unknownStatus(info);
    // A paused post-copy cannot complete, because the source no longer tries to reconnect at this point.
    if (info?.status === 'postcopy-paused' || steadyMs() >= until_ms) return false;
    await pause(poll_ms);
  }
}
