/** The metrics of the instances that a node is the primary of: their guests, replicas and backups. Pure. */
import { type BackupStatus, lastBackupFailed } from '../../../../config/backups/backups.ts';
import type {
  DiskCounters,
  GuestCounters,
  TrafficCounters,
} from '../../../../drivers/hypervisor/usage-types.ts';
import type { InstanceFacts, NodeFacts } from './fact-types.ts';
import { traffic_help } from './host-metrics.ts';
import { type Metric, metric, type Sample } from './metric.ts';

type Read<T> = (from: T) => number | boolean | null | undefined;

function many(
  name: string,
  help: string,
  labels: readonly string[],
  samples: (instance: InstanceFacts) => readonly Sample[],
): Metric<NodeFacts> {
  return metric(name, help, ['node', 'name', ...labels], ({ node, instances }) =>
    instances.flatMap((instance) =>
      samples(instance).map(([own, value]): Sample => [[node, instance.name, ...own], value]),
    ),
  );
}

const ofGuest = (name: string, help: string, read: Read<GuestCounters>): Metric<NodeFacts> =>
  many(`guest_${name}`, help, [], ({ counters }) => [[[], counters && read(counters)]]);

const ofDisks = (name: string, help: string, read: Read<DiskCounters>): Metric<NodeFacts> =>
  many(`guest_disk_${name}_total`, help, ['disk'], ({ counters }) =>
    (counters?.disks ?? []).map((disk) => [[disk.disk], read(disk)]),
  );

const ofReplicas = (
  name: string,
  help: string,
  read: Read<InstanceFacts['replicas'][number]>,
): Metric<NodeFacts> =>
  many(`replica_${name}`, help, ['disk'], ({ replicas }) => replicas.map((one) => [[one.disk], read(one)]));

const ofBackups = (name: string, help: string, read: Read<BackupStatus>): Metric<NodeFacts> =>
  many(`backup_${name}`, help, ['target'], ({ backups }) => backups.map((one) => [[one.target], read(one)]));

export const instance_metrics: readonly Metric<NodeFacts>[] = [
  ofGuest('vcpus', 'Number of vCPUs.', (guest) => guest.vcpus),
  ofGuest(
    'cpu_seconds_total',
    'Host CPU time used, including the hypervisor’s work for the guest.',
    (guest) => guest.cpu_s,
  ),
  ofGuest(
    'steal_seconds_total',
    'Time in which vCPUs were ready but waited for a host CPU.',
    (guest) => guest.steal_s,
  ),
  ofGuest('memory_size_bytes', 'Maximum memory of the guest.', (guest) => guest.memory_total_bytes),
  ofGuest('memory_used_bytes', 'Host memory that the guest occupies.', (guest) => guest.memory_used_bytes),
  ofDisks('read_bytes', 'Bytes read.', (disk) => disk.read_bytes),
  ofDisks('written_bytes', 'Bytes written.', (disk) => disk.written_bytes),
  ofDisks('reads', 'Completed reads.', ({ requests }) => requests?.reads),
  ofDisks('writes', 'Completed writes.', ({ requests }) => requests?.writes),
  ofDisks('flushes', 'Completed flushes.', ({ requests }) => requests?.flushes),
  ofDisks('read_seconds', 'Sum of the durations of all reads.', ({ requests }) => requests?.read_s),
  ofDisks('write_seconds', 'Sum of the durations of all writes.', ({ requests }) => requests?.write_s),
  ofDisks('flush_seconds', 'Sum of the durations of all flushes.', ({ requests }) => requests?.flush_s),
  ...Object.entries(traffic_help).map(([key, help]) =>
    many(`guest_network_${key}_total`, help, ['nic'], ({ counters }) =>
      (counters?.nics ?? []).map((nic) => [[nic.nic], nic[key as keyof TrafficCounters]]),
    ),
  ),

  ofReplicas('in_sync', 'Whether the secondary replica of the disk is in sync.', (one) => one.in_sync),
  ofReplicas(
    'resync_remaining_bytes',
    'Bytes that a running resync has yet to copy; otherwise 0.',
    (one) => one.left_bytes ?? 0,
  ),
  ofReplicas('resync_stalled', 'Whether a resync fails or makes no progress.', (one) => one.stalled),

  many('backup_overdue', 'Whether a scheduled backup is overdue.', [], (one) => [[[], one.backup_overdue]]),
  ofBackups('failed', 'Whether the last backup to the target has failed.', lastBackupFailed),
  ofBackups(
    'last_success_timestamp_seconds',
    'Time of the last successful backup.',
    (one) => one.success?.time,
  ),
  ofBackups('last_failure_timestamp_seconds', 'Time of the last failed backup.', (one) => one.failure?.time),
  ofBackups('last_size_bytes', 'Size of the last successful backup.', (one) => one.success?.size_bytes),
];
