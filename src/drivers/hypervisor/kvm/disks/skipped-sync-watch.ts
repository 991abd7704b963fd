/**
 * Finds the running guests that may lose writes in a power failure: they send FUA (force unit access) writes,
 * which QEMU 10 may not sync, and they were started without the workaround in emulated-fua.ts.
 */
import type { KeptProcess } from '../../../process/types.ts';
import { DriverError } from '../../../types.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { pause } from '../guest-monitor.ts';
import { type GuestProcesses, guestName } from '../guest-processes.ts';
import { str } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { isWritableFile } from './emulated-fua.ts';

interface Version {
  readonly qemu: { readonly major: number; readonly minor: number };
}

interface BlockDevice {
  readonly inserted?: { readonly ro: boolean; readonly cache: { readonly writeback: boolean } };
}

/**
 * The timeout is short, because an urgent pause of the guest (fencing) would wait behind these queries on
 * QEMU's monitor.
 */
const query_timeout_ms = 1_000;
const poll_ms = 50;
const max_polls = 40;

/**
 * Returns whether FUA writes to this disk may go unsynced. A mirrored disk is safe, because the filter of its
 * mirror job takes no FUA flag, so that QEMU flushes instead.
 */
const isExposed = (disk: GuestDisk): boolean => isWritableFile(disk) && disk.mirror === undefined;

async function skipsSyncs(client: QmpClient, { disks, hvparams }: GuestSpec): Promise<boolean> {
  const { qemu } = (await client.execute('query-version', undefined, query_timeout_ms)) as Version;
  if (qemu.major < 10) return false;
  // Up to QEMU 10.0, a SCSI disk itself turns FUA into a flush.
  const passes_fua = str(hvparams, 'disk_type').startsWith('scsi') && (qemu.major > 10 || qemu.minor > 0);
  if (passes_fua || disks.some((disk) => isExposed(disk) && disk.role !== undefined)) return true;
  // Every write has FUA while the write cache is off, and the guest can switch it off by itself.
  const devices = (await client.execute('query-block', undefined, query_timeout_ms)) as BlockDevice[];
  return devices.some(({ inserted }) => inserted?.ro === false && !inserted.cache.writeback);
}

export class SkippedSyncWatch {
  readonly #guests: GuestProcesses;
  /**
   * The PIDs of the guests that the last check found to be affected. A guest whose QEMU monitor is busy keeps
   * its last result.
   */
  #found: ReadonlySet<number> = new Set();

  constructor(guests: GuestProcesses) {
    this.#guests = guests;
  }

  async names(): Promise<readonly string[]> {
    const processes = await this.#guests.all();
    const answers = await Promise.all(processes.map((process) => this.#isAffected(process)));
    const found = processes.filter((_process, at) => answers[at]);
    this.#found = new Set(found.map(({ pid }) => pid));
    return found.map(guestName);
  }

  async #isAffected(process: KeptProcess): Promise<boolean> {
    const name = guestName(process);
    const record = await this.#guests.record(name);
    if (record === null || record.emulates_fua || !record.guest.disks.some(isExposed)) return false;
    // The monitor is often busy for a moment, when the guests are listed.
    for (let polls = 0; polls < max_polls && this.#guests.turns.busy(name); polls += 1) await pause(poll_ms);
    if (process.frozen || this.#guests.turns.busy(name)) return this.#found.has(process.pid);
    try {
      return await this.#guests.monitor(name, (client) => skipsSyncs(client, record.guest), query_timeout_ms);
    } catch (error) {
      if (!(error instanceof DriverError)) throw error;
      return this.#found.has(process.pid);
    }
  }
}
