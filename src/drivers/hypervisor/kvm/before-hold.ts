/**
 * Prepares a guest for a "hold", in which its process is frozen because no agent is available to pause it
 * before the host's lease expires. The host's supervisor process (the keeper) uses this module, and so does
 * the start guard, a thread that watches the lease while a new agent is starting.
 */
import { join } from 'node:path';
import type { KeptProcess } from '../../process/types.ts';
import { DriverError } from '../../types.ts';
import { hasFencedIo, needsDrain } from './disks/needs-drain.ts';
import { guestFiles, readGuestRecord } from './guest-directory.ts';
import { command_timeout_ms, stopForFencing, withMonitor } from './guest-monitor.ts';
import { guestName } from './guest-processes.ts';

/**
 * Calls `hold` once it is safe to freeze the guest, that is, once no write is in flight that could land on
 * the disks after another host has taken the guest over. The guest's record decides whether its I/O must be
 * drained first, because its disks may have changed since it started.
 * @param started_with_drain Whether the guest needed draining when it started. It is used only if the record
 * is missing.
 * @throws if the guest's I/O must be drained and cannot be
 */
export async function whenSafeToHold(
  run_dir: string,
  process: Pick<KeptProcess, 'name' | 'domain'>,
  started_with_drain: boolean,
  hold: (fenced_io: boolean) => Promise<void> | void,
): Promise<void> {
  const files = guestFiles(join(run_dir, 'kvm'), guestName(process));
  const guest = process.domain ? undefined : (await readGuestRecord(files))?.guest;
  if (guest === undefined && started_with_drain)
    throw new DriverError('not-found', `its I/O cannot be drained, because ${files.record} is missing`);
  if (guest === undefined || !needsDrain(guest)) return await hold(guest !== undefined && hasFencedIo(guest));
  // The monitor serves one client at a time, so nobody can resume the guest before it is frozen.
  await withMonitor(files, command_timeout_ms, async (client) => {
    await stopForFencing(client, files, command_timeout_ms);
    await hold(false);
  });
}
