/**
 * Invented usage counters for fake guests, so that a test cluster without QEMU can show graphs. Each guest
 * has its own load, which varies slowly.
 */
import { crc32 } from 'node:zlib';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { GuestSpec } from '../types.ts';
import type { GuestCounters } from '../usage-types.ts';

/** The integral of a rate that swings between 10 % and 190 % of `mean`. It never decreases. */
function total(mean: number, time_s: number, seed: number): number {
  const wave = (period_s: number): number =>
    (period_s / (2 * Math.PI)) * (1 + Math.sin((2 * Math.PI * time_s) / period_s + seed));
  return mean * (time_s + 0.6 * wave(400 + (seed % 500)) + 0.3 * wave(50 + (seed % 40)));
}

/** @param time_s seconds since any fixed moment */
export function fakeCounters(guest: GuestSpec, time_s: number): GuestCounters {
  const { name, uuid, epoch, vcpus, memory_mib } = guest;
  const seed = crc32(uuid);
  const load = 0.05 + (seed % 40) / 100;
  const count = (mean: number, shift: number): number => Math.floor(total(mean * load, time_s, seed + shift));
  const [reads, writes, received, transmitted] = [count(120, 1), count(200, 2), count(900, 3), count(600, 4)];
  const requests = { reads, writes, flushes: 0, read_s: reads * 4e-4, write_s: writes * 12e-4, flush_s: 0 };
  const used_mib = Math.round(memory_mib * (0.3 + load + 0.05 * Math.sin(time_s / 200 + seed)));
  return {
    name,
    uuid,
    vcpus,
    run: epoch,
    cpu_s: total(load * vcpus, time_s, seed),
    steal_s: total((load * vcpus) / 50, time_s, seed),
    memory_total_bytes: memory_mib * bytes_per_mib,
    memory_used_bytes: used_mib * bytes_per_mib,
    disks: guest.disks.map((_disk, index) => ({
      disk: String(index),
      requests,
      read_bytes: reads * 16_384,
      written_bytes: writes * 8_192,
    })),
    nics: guest.nics.map((_nic, nic) => ({
      nic,
      receive_drops: 0,
      transmit_drops: 0,
      receive_packets: received,
      receive_bytes: received * 400,
      transmit_packets: transmitted,
      transmit_bytes: transmitted * 1_200,
    })),
  };
}
