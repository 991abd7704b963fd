/**
 * The kernel's counters for this host. They are read synchronously: these files of /proc never wait for a
 * device, while an asynchronous read would share the threads that write the Raft log.
 */
import { existsSync, readFileSync } from 'node:fs';
import type { TrafficCounters } from '../hypervisor/usage-types.ts';
import { isGuestInterface } from '../network/tap.ts';

export const cpu_modes = ['user', 'nice', 'system', 'idle', 'iowait', 'irq', 'softirq', 'steal'] as const;
export const pressure_kinds = ['cpu', 'memory', 'io'] as const;
/** USER_HZ, which is the same on all architectures that Skein runs on. */
export const ticks_per_s = 100;
export const sector_bytes = 512;

export type CpuSeconds = Readonly<Record<(typeof cpu_modes)[number], number>>;

/**
 * One line of /proc/diskstats, with the names that Ganeti's monitoring agent uses. Times are in milliseconds.
 */
const diskstats_columns = [
  'readsNum',
  'mergedReads',
  'secRead',
  'timeRead',
  'writes',
  'mergedWrites',
  'secWritten',
  'timeWrite',
  'ios',
  'timeIO',
  'wIOmillis',
] as const;
export type DiskStats = { readonly name: string } & Readonly<
  Record<'major' | 'minor' | (typeof diskstats_columns)[number], number>
>;

export interface HostCounters {
  /** The sum of all CPUs. */
  readonly cpu: CpuSeconds;
  /** For each CPU, the seconds in which it was not idle. */
  readonly busy_s: readonly number[];
  readonly load1: number;
  readonly memory_total_bytes: number;
  readonly memory_available_bytes: number;
  readonly swap_used_bytes: number;
  /** The seconds in which some task waited for the resource. Null if the kernel does not measure that. */
  readonly pressure_s: Readonly<Record<(typeof pressure_kinds)[number], number | null>>;
  /** Physical disks only, so that nothing is counted twice. */
  readonly disks: readonly DiskStats[];
  /** Physical interfaces only, so that no traffic is counted twice. */
  readonly interfaces: readonly (TrafficCounters & { readonly name: string })[];
}

/** Returns the empty string if the file is missing, as it is for a process that has just ended. */
export function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, 'utf8');
  } catch {
    return '';
  }
}

const words = (line: string): readonly string[] => line.trim().split(/\s+/);

export function parseCpus(text: string): Pick<HostCounters, 'cpu' | 'busy_s'> {
  // The kernel counts the time of guests in `user` too, so the last two columns are left out.
  const [all = [], ...each] = (text.match(/^cpu.*$/gm) ?? []).map((line) =>
    words(line)
      .slice(1, 1 + cpu_modes.length)
      .map((ticks) => Number(ticks) / ticks_per_s),
  );
  const idle = cpu_modes.indexOf('idle');
  return {
    cpu: Object.fromEntries(cpu_modes.map((mode, at) => [mode, all[at] ?? 0])) as CpuSeconds,
    busy_s: each.map((times) => times.reduce((sum, time, at) => (at === idle ? sum : sum + time), 0)),
  };
}

export function parseDiskStats(text: string): readonly DiskStats[] {
  return text.split('\n').flatMap((line) => {
    const [major, minor, name, ...values] = words(line);
    if (values.length < diskstats_columns.length) return [];
    const columns = Object.fromEntries(diskstats_columns.map((column, at) => [column, Number(values[at])]));
    return [{ major: Number(major), minor: Number(minor), name, ...columns } as DiskStats];
  });
}

/**
 * Parses /proc/net/dev into counters by interface name. "Receive" and "transmit" are from the host's point of
 * view.
 */
export function parseInterfaces(text: string): ReadonlyMap<string, TrafficCounters> {
  return new Map(
    [...text.matchAll(/^ *([^\s:]+):(.*)$/gm)].map(([, name = '', columns = '']) => {
      const values = words(columns);
      const at = (column: number): number => Number(values[column] ?? 0);
      const received = { receive_bytes: at(0), receive_packets: at(1), receive_drops: at(3) };
      return [name, { ...received, transmit_bytes: at(8), transmit_packets: at(9), transmit_drops: at(11) }];
    }),
  );
}

/** The traffic of a guest's NICs. What the host receives on a tap is what the guest transmits. */
export function guestTraffic(taps: readonly TrafficCounters[]): TrafficCounters {
  const sum = (key: keyof TrafficCounters): number => taps.reduce((total, tap) => total + tap[key], 0);
  return {
    receive_bytes: sum('transmit_bytes'),
    receive_packets: sum('transmit_packets'),
    receive_drops: sum('transmit_drops'),
    transmit_bytes: sum('receive_bytes'),
    transmit_packets: sum('receive_packets'),
    transmit_drops: sum('receive_drops'),
  };
}

function physicalInterfaces(): HostCounters['interfaces'] {
  const own = [...parseInterfaces(readProc('net/dev'))]
    .filter(([ifname]) => ifname !== 'lo' && !isGuestInterface({ ifname }))
    .map(([name, counters]) => ({ name, ...counters }));
  const physical = own.filter(({ name }) => existsSync(`/sys/class/net/${name}/device`));
  // A host that runs in a container or a network namespace has only virtual interfaces.
  return physical.length > 0 ? physical : own.filter(({ name }) => !/^(br|ifb)/.test(name));
}

function physicalDisks(): readonly DiskStats[] {
  // Drop the virtual block devices before parsing, because a host may have thousands of them.
  const text = readProc('diskstats').replace(/^ *\d+ +\d+ (dm-|loop|drbd|nbd|rbd).*\n/gm, '');
  return parseDiskStats(text).filter(({ name }) => existsSync(`/sys/block/${name}/device`));
}

function pressure(kind: string): number | null {
  const total_us = /^some .*total=(\d+)/.exec(readProc(`pressure/${kind}`))?.[1];
  return total_us === undefined ? null : Number(total_us) / 1e6;
}

export function readHostCounters(): HostCounters {
  const meminfo = readProc('meminfo');
  const bytes = (name: string): number =>
    Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(meminfo)?.[1] ?? 0) * 1024;
  return {
    ...parseCpus(readProc('stat')),
    load1: Number(words(readProc('loadavg'))[0]),
    memory_total_bytes: bytes('MemTotal'),
    memory_available_bytes: bytes('MemAvailable'),
    swap_used_bytes: bytes('SwapTotal') - bytes('SwapFree'),
    pressure_s: { cpu: pressure('cpu'), memory: pressure('memory'), io: pressure('io') },
    disks: physicalDisks(),
    interfaces: physicalInterfaces(),
  };
}
