/** The metrics of a node's host, its pools, its Raft replica and its lease. Pure. */
import {
  cpu_modes,
  type DiskStats,
  pressure_kinds,
  sector_bytes,
} from '../../../../drivers/host/host-counters.ts';
import type { TrafficCounters } from '../../../../drivers/hypervisor/usage-types.ts';
import type { HostFacts, NodeFacts } from './fact-types.ts';
import { type Metric, metric, type Sample } from './metric.ts';

const lease_stages = ['ok', 'suspect', 'pause', 'kill'];

/** The help text of each traffic counter. The key also appears in the name of the counter's metric. */
export const traffic_help: Readonly<Record<keyof TrafficCounters, string>> = {
  receive_bytes: 'Bytes received.',
  receive_packets: 'Packets received.',
  receive_drops: 'Incoming packets that were dropped.',
  transmit_bytes: 'Bytes sent.',
  transmit_packets: 'Packets sent.',
  transmit_drops: 'Outgoing packets that were dropped.',
};

function many(
  name: string,
  help: string,
  labels: readonly string[],
  samples: (host: HostFacts) => readonly Sample[],
): Metric<NodeFacts> {
  return metric(name, help, ['node', ...labels], ({ node, host }) =>
    host === null ? [] : samples(host).map(([own, value]) => [[node, ...own], value]),
  );
}

const one = (name: string, help: string, read: (host: HostFacts) => number | boolean): Metric<NodeFacts> =>
  many(name, help, [], (host) => [[[], read(host)]]);

const ofDisks = (name: string, help: string, read: (disk: DiskStats) => number): Metric<NodeFacts> =>
  many(`host_disk_${name}_total`, help, ['device'], ({ counters }) =>
    counters.disks.map((disk) => [[disk.name], read(disk)]),
  );

const ofPools = (key: 'total_bytes' | 'free_bytes', name: string, help: string): Metric<NodeFacts> =>
  many(name, help, ['type', 'pool'], ({ pools }) => pools.map((pool) => [[pool.type, pool.name], pool[key]]));

export const host_metrics: readonly Metric<NodeFacts>[] = [
  metric('sample_age_seconds', 'Age of the counters of the host and its guests.', ['node'], (facts) => [
    [[facts.node], facts.sample_age_s],
  ]),
  metric(
    'state_age_seconds',
    'Age of this node’s configuration; 0 if a leader has confirmed it.',
    ['node'],
    (facts) => [[[facts.node], facts.state_age_s]],
  ),
  one('collect_duration_seconds', 'Time that reading the counters took.', (host) => host.collect_s),
  many('collector_up', 'Whether the hypervisor has reported its guests in time.', ['collector'], (host) =>
    host.collectors.map(([name, up]) => [[name], up]),
  ),

  one('host_cpus', 'Number of CPUs.', ({ counters }) => counters.busy_s.length),
  many('host_cpu_seconds_total', 'Time that all CPUs have spent in the mode.', ['mode'], ({ counters }) =>
    cpu_modes.map((mode) => [[mode], counters.cpu[mode]]),
  ),
  one('host_load1', 'Load average of the last minute.', ({ counters }) => counters.load1),
  one('host_memory_size_bytes', 'Memory of the host.', ({ counters }) => counters.memory_total_bytes),
  one(
    'host_memory_available_bytes',
    'Memory that is free or can be reclaimed.',
    ({ counters }) => counters.memory_available_bytes,
  ),
  one('host_swap_used_bytes', 'Swap space in use.', ({ counters }) => counters.swap_used_bytes),
  many(
    'host_pressure_seconds_total',
    'Time in which some task waited for the resource.',
    ['resource'],
    ({ counters }) => pressure_kinds.map((kind) => [[kind], counters.pressure_s[kind]]),
  ),
  ofDisks('read_bytes', 'Bytes read from the physical disk.', (disk) => disk.secRead * sector_bytes),
  ofDisks('written_bytes', 'Bytes written to the physical disk.', (disk) => disk.secWritten * sector_bytes),
  ofDisks('reads', 'Completed reads.', (disk) => disk.readsNum),
  ofDisks('writes', 'Completed writes.', (disk) => disk.writes),
  ofDisks('read_seconds', 'Sum of the durations of all reads.', (disk) => disk.timeRead / 1000),
  ofDisks('write_seconds', 'Sum of the durations of all writes.', (disk) => disk.timeWrite / 1000),
  ofDisks('busy_seconds', 'Time in which the disk had a request in flight.', (disk) => disk.timeIO / 1000),
  ...Object.entries(traffic_help).map(([key, help]) =>
    many(`host_network_${key}_total`, help, ['device'], ({ counters }) =>
      counters.interfaces.map((nic) => [[nic.name], nic[key as keyof TrafficCounters]]),
    ),
  ),
  ofPools('total_bytes', 'pool_size_bytes', 'Size of the storage pool.'),
  ofPools('free_bytes', 'pool_free_bytes', 'Free space in the storage pool.'),

  one('raft_is_leader', 'Whether this node is the leader.', ({ raft }) => raft.is_leader),
  one('raft_has_leader', 'Whether this node knows a leader.', ({ raft }) => raft.has_leader),
  one('raft_term', 'Raft term, which grows with each election.', ({ raft }) => raft.term),
  one(
    'raft_commit_index',
    'Index of the last Raft log entry known to be committed.',
    ({ raft }) => raft.commit,
  ),
  one(
    'raft_applied_index',
    'Index of the last Raft log entry applied on this node.',
    ({ raft }) => raft.applied,
  ),
  one('raft_voters', 'Number of voters.', ({ raft }) => raft.voters),
  one(
    'raft_reachable_voters',
    'Number of voters that this node can reach, including itself.',
    ({ raft }) => raft.reachable_voters,
  ),
  one('lease_remaining_seconds', 'Time until this node’s lease expires.', ({ lease }) => lease.left_s),
  many(
    'lease_stage',
    'Whether the lease is in that stage: ok, suspect, pause or kill.',
    ['stage'],
    ({ lease }) => lease_stages.map((stage) => [[stage], lease.stage === stage]),
  ),

  many(
    'task_last_success_timestamp_seconds',
    'When the background task last ran without an error.',
    ['task'],
    ({ tasks = [] }) => tasks.map(({ name, success_s }) => [[name], success_s]),
  ),
  many(
    'task_consecutive_failures',
    'Number of runs of the background task that have failed in a row.',
    ['task'],
    ({ tasks = [] }) => tasks.map(({ name, failures }) => [[name], failures]),
  ),
];
