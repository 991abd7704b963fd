/** What QEMU guests use, from /proc and from their statistics monitors. It never takes a guest's turn. */
import { existsSync, readdirSync } from 'node:fs';
import { guestTraffic, parseInterfaces, readProc, ticks_per_s } from '../../../host/host-counters.ts';
import { tapName } from '../../../network/tap.ts';
import type { KeptProcess } from '../../../process/types.ts';
import type { GuestSpec } from '../../types.ts';
import type { DiskCounters, GuestCounters, TrafficCounters } from '../../usage-types.ts';
import { type GuestProcesses, guestName } from '../guest-processes.ts';
import { residentMib } from './balloon.ts';
import { diskCounters, StatsMonitor } from './block-stats.ts';

const bytes_per_mib = 1024 * 1024;

/** What is remembered about one QEMU process. */
interface Followed {
  /** Null if the guest was started by a release that gave it no statistics monitor. */
  readonly monitor: StatsMonitor | null;
  vcpus: number;
  threads: readonly string[];
}

/** QEMU names them `CPU 0/KVM`, or `ALL CPUs/TCG` if one thread emulates all. */
function vcpuThreads(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).filter((id) =>
      /^(CPU \d+|ALL CPUs)\//.test(readProc(`${pid}/task/${id}/comm`)),
    );
  } catch {
    return [];
  }
}

/** Null if the process has ended. */
function cpuSeconds(pid: number): number | null {
  const stat = readProc(`${pid}/stat`);
  // The name of the program may contain spaces, so the fields are counted from its end.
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

/** What the process has read from and written to block devices. It misses reads that the page cache served. */
function processIo(pid: number): readonly DiskCounters[] {
  const [, read, written] = /^read_bytes: (\d+)\nwrite_bytes: (\d+)/m.exec(readProc(`${pid}/io`)) ?? [];
  return written === undefined
    ? []
    : [{ disk: 'all', read_bytes: Number(read), written_bytes: Number(written) }];
}

export class KvmUsage {
  readonly #guests: GuestProcesses;
  /** By process ID. */
  readonly #followed = new Map<number, Followed>();

  constructor(guests: GuestProcesses) {
    this.#guests = guests;
  }

  /** Returns null until QEMU has created its sockets. */
  #follow(pid: number, guest: GuestSpec): Followed | null {
    let followed = this.#followed.get(pid);
    if (followed === undefined) {
      const threads = vcpuThreads(pid);
      // QEMU creates its vCPUs after its sockets.
      if (threads.length === 0) return null;
      const { stats_qmp } = this.#guests.files(guest.name);
      const monitor = existsSync(stats_qmp) ? new StatsMonitor(stats_qmp) : null;
      followed = { monitor, vcpus: guest.vcpus, threads };
      this.#followed.set(pid, followed);
    } else if (followed.vcpus !== guest.vcpus) {
      followed.vcpus = guest.vcpus;
      followed.threads = vcpuThreads(pid);
    }
    return followed;
  }

  async #disks({ pid, frozen }: KeptProcess, guest: GuestSpec, followed: Followed | null) {
    if (followed === null || frozen) return [];
    return followed.monitor ? diskCounters(await followed.monitor.blockStats(), guest.disks) : processIo(pid);
  }

  async #read(
    process: KeptProcess,
    taps: ReadonlyMap<string, TrafficCounters>,
  ): Promise<GuestCounters | null> {
    const { pid } = process;
    const record = await this.#guests.record(guestName(process));
    const cpu_s = cpuSeconds(pid);
    // Until a migration ends, the guest is counted on its source.
    if (record === null || record.incoming || cpu_s === null) return null;
    const { guest } = record;
    const followed = this.#follow(pid, guest);
    return {
      name: guest.name,
      uuid: guest.uuid,
      run: pid,
      vcpus: guest.vcpus,
      cpu_s,
      steal_s: stealSeconds(pid, followed?.threads ?? []),
      memory_total_bytes: guest.memory_mib * bytes_per_mib,
      memory_used_bytes: Math.min(guest.memory_mib, residentMib(pid, guest)) * bytes_per_mib,
      nics: guest.nics.flatMap(({ uuid }, nic) => {
        const tap = taps.get(tapName(uuid));
        return tap ? [{ nic, ...guestTraffic([tap]) }] : [];
      }),
      disks: await this.#disks(process, guest, followed),
    };
  }

  async read(): Promise<readonly GuestCounters[]> {
    const processes = await this.#guests.all();
    const pids = new Set(processes.map(({ pid }) => pid));
    for (const [pid, { monitor }] of this.#followed) {
      if (pids.has(pid)) continue;
      monitor?.close();
      this.#followed.delete(pid);
    }
    if (processes.length === 0) return [];
    const taps = parseInterfaces(readProc('net/dev'));
    const found = await Promise.all(processes.map((process) => this.#read(process, taps)));
    return found.filter((counters) => counters !== null);
  }
}
