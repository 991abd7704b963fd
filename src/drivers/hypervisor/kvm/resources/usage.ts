/**
 * Measures the resource usage of QEMU guests, from /proc and from their statistics monitors. It never takes a
 * guest's lock, so it neither delays nor waits for other operations.
 */

import { statSync } from 'node:fs';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { guestTraffic, parseInterfaces, readProc, ticks_per_s } from '../../../host/host-counters.ts';
import { tapName } from '../../../network/tap.ts';
import type { GuestSpec } from '../../types.ts';
import type { DiskCounters, GuestCounters, TrafficCounters } from '../../usage-types.ts';
import { type GuestFiles, type GuestRecord, readGuestRecord } from '../guest-directory.ts';
import { type GuestProcesses, guestName } from '../guest-processes.ts';
import { residentMib } from './balloon.ts';
import { diskCounters, type StatsMonitors } from './block-stats.ts';
import { vcpuThreads } from './vcpu-threads.ts';

/** Returns the CPU time that the process has used, or null if it has ended. */
function cpuSeconds(pid: number): number | null {
  const stat = readProc(`${pid}/stat`);
  // The program's name may contain spaces, so the fields are counted from the parenthesis that ends the name.
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ', 13)
    .slice(11);
  return system === undefined ? null : (Number(user) + Number(system)) / ticks_per_s;
}

/** The time on a run queue, which is what KVM reports to the guest as steal time. */
function stealSeconds(pid: number, threads: readonly string[]): number | null {
  const waits_ns = threads.map((id) => Number(readProc(`${pid}/task/${id}/schedstat`).split(' ')[1]));
  const total_ns = waits_ns.reduce((sum, wait) => sum + wait, 0);
  return threads.length === 0 || Number.isNaN(total_ns) ? null : total_ns / 1e9;
}

/**
 * What the process has read from and written to block devices. It misses reads that the page cache served.
 */
function processIo(pid: number): readonly DiskCounters[] {
  const [, read, written] = /^read_bytes: (\d+)\nwrite_bytes: (\d+)/m.exec(readProc(`${pid}/io`)) ?? [];
  return written === undefined
    ? []
    : [{ disk: 'all', read_bytes: Number(read), written_bytes: Number(written) }];
}

/** Reads the counters of one QEMU process. */
class GuestUsage {
  readonly #pid: number;
  readonly #files: GuestFiles;
  #record: GuestRecord | null = null;
  #record_version = '';
  #threads: readonly string[] = [];
  readonly #monitors: StatsMonitors;

  constructor(pid: number, files: GuestFiles, monitors: StatsMonitors) {
    this.#monitors = monitors;
    this.#pid = pid;
    this.#files = files;
  }

  /**
   * Reading the record would be a large part of a sample's cost, so that is done only when it has changed.
   */
  async #refresh(): Promise<void> {
    const { ino, mtimeMs } = statSync(this.#files.record, { throwIfNoEntry: false }) ?? {};
    const version = `${ino} ${mtimeMs}`;
    if (version === this.#record_version && this.#threads.length > 0) return;
    this.#record = await readGuestRecord(this.#files);
    this.#record_version = version;
    this.#threads = vcpuThreads(this.#pid);
  }

  async #disks(guest: GuestSpec): Promise<readonly DiskCounters[]> {
    const monitor = this.#monitors.of(this.#pid, this.#files.stats_qmp);
    if (monitor) return diskCounters(await monitor.blockStats(), guest.disks);
    // QEMU creates its sockets before its vCPU threads. If the threads exist but the statistics monitor does
    // not, an older release started this guest.
    return this.#threads.length > 0 ? processIo(this.#pid) : [];
  }

  async read(frozen: boolean, taps: ReadonlyMap<string, TrafficCounters>): Promise<GuestCounters | null> {
    await this.#refresh();
    const [pid, record] = [this.#pid, this.#record];
    const cpu_s = cpuSeconds(pid);
    // Until a migration ends, the guest is counted on its source.
    if (record === null || record.incoming || cpu_s === null) return null;
    const { guest } = record;
    return {
      name: guest.name,
      uuid: guest.uuid,
      run: pid,
      vcpus: guest.vcpus,
      cpu_s,
      steal_s: stealSeconds(pid, this.#threads),
      memory_total_bytes: guest.memory_mib * bytes_per_mib,
      memory_used_bytes: Math.min(guest.memory_mib, residentMib(pid, guest)) * bytes_per_mib,
      nics: guest.nics.flatMap(({ uuid }, nic) => {
        const tap = taps.get(tapName(uuid));
        return tap ? [{ nic, ...guestTraffic([tap]) }] : [];
      }),
      disks: frozen ? [] : await this.#disks(guest),
    };
  }
}

export class KvmUsage {
  readonly #guests: GuestProcesses;
  /** The reader of each guest, keyed by the PID and the name of its process. */
  #followed = new Map<string, GuestUsage>();

  constructor(guests: GuestProcesses) {
    this.#guests = guests;
  }

  async read(): Promise<readonly GuestCounters[]> {
    const processes = await this.#guests.all();
    const taps = parseInterfaces(processes.length === 0 ? '' : readProc('net/dev'));
    const earlier = this.#followed;
    this.#followed = new Map();
    const readings = processes.map((process) => {
      const key = `${process.pid} ${process.name}`;
      const usage =
        earlier.get(key) ??
        new GuestUsage(process.pid, this.#guests.files(guestName(process)), this.#guests.stats);
      this.#followed.set(key, usage);
      return usage.read(process.frozen, taps);
    });
    this.#guests.stats.closeAllBut(processes);
    return (await Promise.all(readings)).filter((counters) => counters !== null);
  }
}
