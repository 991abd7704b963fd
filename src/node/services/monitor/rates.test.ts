import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  guestTraffic,
  parseCpus,
  parseDiskStats,
  parseInterfaces,
} from '../../../drivers/host/host-counters.ts';
import { guestRates, nodeRates } from './rates.ts';
import { guestCounters, hostCounters } from './testing/counters.ts';

const disk = (name: string, bytes: number, writes: number, write_s: number) => ({
  disk: name,
  read_bytes: 0,
  written_bytes: bytes,
  requests: { reads: 0, read_s: 0, flushes: 0, flush_s: 0, writes, write_s },
});

test('a host’s rates come from the kernel’s files, and the time of guests is counted once', () => {
  const reading = (stat: string, sectors: number) =>
    hostCounters({
      ...parseCpus(stat),
      disks: parseDiskStats(` 8 0 sda 1 0 ${sectors} 0 0 0 0 0 0 0 0 0 0\n`),
    });
  const before = reading('cpu  100 0 100 100 0 0 0 0 50 0', 10);
  const rates = nodeRates(before, reading('cpu  400 0 200 500 100 0 0 100 350 0', 30), 10);
  assert.partialDeepStrictEqual(rates, {
    cpu_ratio: 0.4,
    iowait_ratio: 0.1,
    steal_ratio: 0.1,
    memory_used_bytes: 600,
    disk_read_bytes_per_s: 1_024,
    io_pressure_ratio: null,
  });
  assert.equal(nodeRates(undefined, before, 0).cpu_ratio, null);
});

test('what the host receives on a tap is what the guest has sent', () => {
  const tap = parseInterfaces(' face |bytes\nsk0123456789ab:500 5 0 1 0 0 0 0 9000 9 0 2 0 0 0 0\n').get(
    'sk0123456789ab',
  )!;
  assert.deepEqual(guestTraffic([tap]), {
    receive_bytes: 9_000,
    receive_packets: 9,
    receive_drops: 2,
    transmit_bytes: 500,
    transmit_packets: 5,
    transmit_drops: 1,
  });
});

test('a guest’s rates cover the disks that both readings have', () => {
  const before = guestCounters({ cpu_s: 5, disks: [disk('0', 1_000, 10, 1)] });
  const now = guestCounters({
    cpu_s: 15,
    steal_s: 2,
    disks: [disk('0', 3_000, 30, 2), disk('1', 9e9, 9e3, 9)],
  });
  assert.partialDeepStrictEqual(guestRates(before, now, 10), {
    cpu_cores: 1,
    cpu_ratio: 0.5,
    steal_ratio: 0.1,
    disk_write_bytes_per_s: 200,
    disk_writes_per_s: 2,
    disk_write_latency_s: 0.05,
    disk_read_latency_s: null,
    net_receive_bytes_per_s: null,
  });
});

test('there is no rate across a restart of the guest, or when a counter goes back', () => {
  const before = guestCounters({ cpu_s: 5, steal_s: 9 });
  assert.equal(guestRates(before, guestCounters({ cpu_s: 6, run: 2 }), 10).cpu_cores, null);
  assert.equal(guestRates(before, guestCounters({ cpu_s: 6, steal_s: 1 }), 10).steal_ratio, null);
});
