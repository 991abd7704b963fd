/** Turns two readings of counters into rates. Pure. */
import { cpu_modes, type HostCounters, sector_bytes } from '../../../drivers/host/host-counters.ts';
import type { GuestCounters } from '../../../drivers/hypervisor/usage-types.ts';
import type { InstanceFigures, NodeFigures } from './usage-types.ts';

type Figure = number | null;

/** Returns how much a counter has grown, or null if a reading is missing or the counter was reset. */
function growth(before: Figure | undefined, now: Figure | undefined): Figure {
  return typeof before === 'number' && typeof now === 'number' && now >= before ? now - before : null;
}

/** The growth of a counter over all devices that both readings have. Null if there is no such device. */
function sumOfGrowth<T>(
  before: readonly T[] | undefined,
  now: readonly T[],
  key: keyof T,
  read: (device: T) => number | undefined,
): Figure {
  const parts = now.flatMap((device) => {
    const earlier = before?.find((other) => other[key] === device[key]);
    return (earlier && growth(read(earlier), read(device))) ?? [];
  });
  return parts.length === 0 ? null : parts.reduce((sum, part) => sum + part);
}

const per = (amount: Figure, unit: Figure): Figure => (amount === null || !unit ? null : amount / unit);
const ratio = (part: Figure, whole: Figure): Figure =>
  part === null || !whole ? null : Math.min(1, part / whole);

export function nodeRates(before: HostCounters | undefined, now: HostCounters, seconds: number): NodeFigures {
  // A CPU time that has decreased counts as 0, because the kernel's count of iowait may go back a little.
  const spent = (mode: (typeof cpu_modes)[number]): number => growth(before?.cpu[mode], now.cpu[mode]) ?? 0;
  const all = cpu_modes.reduce((sum, mode) => sum + spent(mode), 0);
  const pressure = (kind: keyof HostCounters['pressure_s']): Figure =>
    ratio(growth(before?.pressure_s[kind], now.pressure_s[kind]), seconds);
  const disks = (column: 'secRead' | 'secWritten'): Figure =>
    per(
      sumOfGrowth(before?.disks, now.disks, 'name', (disk) => disk[column] * sector_bytes),
      seconds,
    );
  const traffic = (column: 'receive_bytes' | 'transmit_bytes'): Figure =>
    per(
      sumOfGrowth(before?.interfaces, now.interfaces, 'name', (nic) => nic[column]),
      seconds,
    );
  return {
    cpu_ratio: ratio(Math.max(0, all - spent('idle') - spent('iowait') - spent('steal')), all),
    iowait_ratio: ratio(spent('iowait'), all),
    steal_ratio: ratio(spent('steal'), all),
    load1: now.load1,
    memory_total_bytes: now.memory_total_bytes,
    memory_used_bytes: now.memory_total_bytes - now.memory_available_bytes,
    swap_used_bytes: now.swap_used_bytes,
    cpu_pressure_ratio: pressure('cpu'),
    memory_pressure_ratio: pressure('memory'),
    io_pressure_ratio: pressure('io'),
    disk_read_bytes_per_s: disks('secRead'),
    disk_write_bytes_per_s: disks('secWritten'),
    net_receive_bytes_per_s: traffic('receive_bytes'),
    net_transmit_bytes_per_s: traffic('transmit_bytes'),
  };
}

export function guestRates(
  earlier: GuestCounters | undefined,
  now: GuestCounters,
  seconds: number,
): InstanceFigures {
  const before = earlier?.run === now.run ? earlier : undefined;
  const cpu_s = growth(before?.cpu_s, now.cpu_s);
  const disks = (read: (disk: GuestCounters['disks'][number]) => number | undefined): Figure =>
    sumOfGrowth(before?.disks, now.disks, 'disk', read);
  const traffic = (column: 'receive_bytes' | 'transmit_bytes'): Figure =>
    sumOfGrowth(before?.nics, now.nics, 'nic', (nic) => nic[column]);
  const reads = disks(({ requests }) => requests?.reads);
  const writes = disks(({ requests }) => requests?.writes);
  const read_s = disks(({ requests }) => requests?.read_s);
  const write_s = disks(({ requests }) => requests?.write_s);
  const read_bytes = disks((disk) => disk.read_bytes);
  const written_bytes = disks((disk) => disk.written_bytes);
  return {
    cpu_cores: per(cpu_s, seconds),
    cpu_ratio: ratio(cpu_s, seconds * now.vcpus),
    steal_ratio: ratio(growth(before?.steal_s, now.steal_s), seconds * now.vcpus),
    memory_total_bytes: now.memory_total_bytes,
    memory_used_bytes: now.memory_used_bytes,
    disk_read_bytes_per_s: per(read_bytes, seconds),
    disk_write_bytes_per_s: per(written_bytes, seconds),
    disk_reads_per_s: per(reads, seconds),
    disk_writes_per_s: per(writes, seconds),
    disk_read_latency_s: per(read_s, reads),
    disk_write_latency_s: per(write_s, writes),
    net_receive_bytes_per_s: per(traffic('receive_bytes'), seconds),
    net_transmit_bytes_per_s: per(traffic('transmit_bytes'), seconds),
  };
}

/**
 * Keeps four significant digits, or the whole number if that has more. Further digits would only lengthen the
 * JSON.
 */
export const rounded = (value: number): number =>
  value >= 1_000 ? Math.round(value) : Number(value.toPrecision(4));

export function roundedAll<T extends Readonly<Record<string, Figure>>>(figures: T): T {
  const entries = Object.entries(figures).map(([key, value]) => [
    key,
    value === null ? null : rounded(value),
  ]);
  return Object.fromEntries(entries) as T;
}
