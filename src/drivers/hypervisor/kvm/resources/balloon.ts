/**
 * Controls the memory balloon of a QEMU guest. QEMU cannot report the balloon's target, so the target is also
 * kept in the guest's record. The record is written first, and {@link AutomaticBalloon.inspect} sends the
 * target again in case an agent died before sending it.
 */

import { bytes_per_mib } from '../../../../text/quantities.ts';
import { readProc } from '../../../host/host-counters.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import { notRunning } from '../../errors.ts';
import type { Balloon, BalloonReading, GuestSpec } from '../../types.ts';
import { needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, pause } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import type { QmpClient } from '../qmp.ts';

const follow_timeout_ms = 5_000;
const poll_ms = 100;
/** This timeout is short, because a pause for fencing may be waiting for the monitor. */
const inspect_timeout_ms = 1_000;
const statistics_interval_s = 2;
const device_path = '/machine/peripheral/balloon0';
/** About what QEMU occupies besides the guest's memory. */
const overhead_mib = 48;

/** Returns the memory that the guest has now, in MiB, without what it has given up to its balloon. */
export async function memoryOf(client: QmpClient, guest: GuestSpec, timeout_ms: number): Promise<number> {
  if (!guest.balloon) return guest.memory_mib;
  const { actual } = (await client.execute('query-balloon', undefined, timeout_ms)) as { actual: number };
  // The guest reports this value itself, so it may be any number.
  return actual > 0 ? Math.min(guest.memory_mib, Math.ceil(actual / bytes_per_mib)) : guest.memory_mib;
}

/**
 * Sends the guest's balloon target to QEMU, if it has one. A booting guest adjusts its memory once its
 * balloon driver has loaded.
 */
export async function sendTarget(client: QmpClient, guest: GuestSpec, timeout_ms: number): Promise<void> {
  if (guest.balloon_setting === undefined) return;
  const value = (guest.memory_mib - guest.balloon_setting.withheld_mib) * bytes_per_mib;
  await client.execute('balloon', { value }, timeout_ms);
}

function checkTarget({ name, memory_mib: most_mib, balloon }: GuestSpec, memory_mib: number): void {
  const restart = `restart the instance: skein instance reboot --type full ${name}`;
  if (memory_mib > most_mib)
    throw new DriverError(
      'invalid',
      `cannot set the memory to ${memory_mib} MiB: ${name} was started with a maximum of ${most_mib} MiB`,
      restart,
    );
  if (!balloon && memory_mib < most_mib)
    throw new DriverError(
      'unsupported',
      `${name} was started without a balloon device`,
      `set minmem below maxmem, then ${restart}`,
    );
}

function setTarget(
  guests: GuestProcesses,
  name: string,
  memory_mib: number,
  manual: boolean,
): Promise<GuestSpec> {
  return guests.monitor(name, async (client, files) => {
    const record = await needGuestRecord(files);
    checkTarget(record.guest, memory_mib);
    if (!record.guest.balloon) return record.guest;
    const withheld_mib = record.guest.memory_mib - memory_mib;
    const balloon_setting = { withheld_mib, ...(manual && withheld_mib > 0 && { manual }) };
    const guest = { ...record.guest, balloon_setting };
    await writeGuestRecord(files, { ...record, guest });
    await sendTarget(client, guest, command_timeout_ms);
    return guest;
  });
}

interface Statistics {
  /** When the guest last reported, as Unix time on this host, or 0 if it has never reported. */
  readonly 'last-update': number;
  readonly stats: Readonly<Record<string, number>>;
}

async function readReport(client: QmpClient, guest: GuestSpec): Promise<BalloonReading['report']> {
  const execute = (command: string, property: string, more = {}) =>
    client.execute(command, { path: device_path, property, ...more }, inspect_timeout_ms);
  // QEMU ignores this if the interval is set already.
  await execute('qom-set', 'guest-stats-polling-interval', { value: statistics_interval_s });
  await sendTarget(client, guest, inspect_timeout_ms);
  const { 'last-update': updated_s, stats } = (await execute('qom-get', 'guest-stats')) as Statistics;
  if (updated_s === 0) return undefined;
  // A value that the guest has omitted is 2^64 - 1, and the other values are not trusted either.
  const available_mib = [stats['stat-available-memory'], stats['stat-free-memory']]
    .map((bytes = -1) => Math.floor(bytes / bytes_per_mib))
    .find((mib) => mib >= 0 && mib <= guest.memory_mib);
  const age_ms = Math.abs(Date.now() - updated_s * 1000);
  return { age_ms, ...(available_mib !== undefined && { available_mib }) };
}

/** Returns the MiB of host memory that a guest occupies, or 0 if its process has ended. */
export function residentMib(pid: number, guest: GuestSpec): number {
  // Huge pages are reserved when QEMU starts, and are not part of the figures below.
  if (guest.hvparams['mem_path']) return guest.memory_mib;
  const status = readProc(`${pid}/status`);
  const kib = (field: string) => Number(new RegExp(`^${field}:\\s+(\\d+) kB`, 'm').exec(status)?.[1] ?? 0);
  return Math.max(0, Math.floor((kib('RssAnon') + kib('RssShmem')) / 1024) - overhead_mib);
}

async function inspect(guests: GuestProcesses, name: string): Promise<BalloonReading> {
  const [process, record] = [await guests.find(name), await guests.record(name)];
  if (process === undefined || record === null) throw notRunning(name);
  const { guest } = record;
  const may_ask = guest.balloon && !record.incoming && !process.frozen && !guests.turns.busy(name);
  // The record is read again while the guest's lock is held, so that a stale target is never sent.
  const read = () =>
    guests.monitor(
      name,
      async (client, files) => readReport(client, (await needGuestRecord(files)).guest),
      inspect_timeout_ms,
    );
  const report = may_ask ? await read().catch(noReport) : undefined;
  return {
    most_mib: guest.memory_mib,
    resident_mib: residentMib(process.pid, guest),
    ...(guest.balloon_setting && { setting: guest.balloon_setting }),
    ...(report && { report }),
  };
}

/**
 * Ignores a failure to read the statistics. Either the monitor hangs, or the balloon device comes from
 * `kvm_extra` and has another name.
 */
function noReport(error: unknown): undefined {
  if (!(error instanceof DriverError)) throw error;
}

export function createBalloon(guests: GuestProcesses): Required<Balloon> {
  return {
    async resize(name, memory_mib) {
      const guest = await setTarget(guests, name, memory_mib, true);
      for (const deadline_ms = steadyMs() + follow_timeout_ms; ; await pause(poll_ms)) {
        const now_mib = await guests.monitor(name, (client) => memoryOf(client, guest, command_timeout_ms));
        if (now_mib === memory_mib || steadyMs() > deadline_ms) return now_mib;
      }
    },
    automatic: {
      inspect: (name) => inspect(guests, name),
      ask: async (name, memory_mib) => void (await setTarget(guests, name, memory_mib, false)),
    },
  };
}
