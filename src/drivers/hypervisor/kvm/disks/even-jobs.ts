/**
 * Starts mirror jobs for a running guest whose replicas are already identical ("even"), so that the jobs skip
 * the existing data. The guest's record never has the flag `even` for these jobs. If the work is interrupted,
 * the job that is started afterwards therefore compares the whole disk.
 */
import type { GuestDisk } from '../../types.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, queryStatus } from '../guest-monitor.ts';
import { diskName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { growDisk } from './grow-disk.ts';
import type { MirrorSupport } from './mirror-probe.ts';
import { mirrorSupport } from './mirror-support.ts';
import { beginReplicas, dropReplica, replicasOf, withRenewed } from './replica-disks.ts';

interface NodeStats {
  readonly 'node-name'?: string;
  readonly stats: { readonly wr_highest_offset: number };
}

const withDisks = (record: GuestRecord, disks: readonly GuestDisk[]): GuestRecord => ({
  ...record,
  guest: { ...record.guest, disks },
});

function beginEven(
  client: QmpClient,
  disks: readonly GuestDisk[],
  uuid: string,
  support: MirrorSupport,
): Promise<void> {
  const only_this = disks.map(({ mirror, ...disk }) =>
    mirror && disk.uuid === uuid ? { ...disk, mirror: { ...mirror, even: true } } : disk,
  );
  return beginReplicas(client, only_this, support);
}

/**
 * Grows a mirrored disk without a resync. QEMU cannot resize a disk that has a mirror job, so the job is
 * replaced. The caller keeps the guest paused, because neither job would see a write between the two. The new
 * job keeps the `epoch` that was recorded for the old job (the value of the disk's version counter when
 * mirroring began), because it relies on that job having synced the replicas.
 */
export async function growEven(
  client: QmpClient,
  files: GuestFiles,
  uuid: string,
  size_bytes: number,
): Promise<void> {
  // In any other state the replicas may differ. After an I/O error, for example, it is unknown how much of
  // the last write was done.
  if (!['paused', 'prelaunch'].includes(await queryStatus(client, command_timeout_ms))) return;
  const record = await needGuestRecord(files);
  const disks = withRenewed(record.guest.disks);
  const job = (await replicasOf(client, disks)).find(({ disk }) => disk === uuid);
  if (job?.state !== 'in-sync' || job.own_failed) return;
  await writeGuestRecord(files, withDisks(record, disks));
  const support = await mirrorSupport(client, files);
  await dropReplica(client, disks, uuid);
  await growDisk(client, disks, uuid, size_bytes);
  await beginEven(client, disks, uuid, support);
}

/**
 * Mirrors a disk that was just plugged in with identical replicas. The guest has the disk a moment before the
 * job exists. The job is therefore recorded with epoch 0, which marks it as invalid, until QEMU confirms that
 * nothing was written.
 * @param record the guest's record with the disk's mirror, which is not stored yet
 */
export async function mirrorPlugged(
  client: QmpClient,
  files: GuestFiles,
  record: GuestRecord,
  uuid: string,
): Promise<void> {
  const disks = withRenewed(record.guest.disks);
  await writeGuestRecord(files, withDisks(record, withRenewed(disks, uuid, 0)));
  await beginEven(client, disks, uuid, await mirrorSupport(client, files));
  // QEMU completes the requests in flight before it starts a job, so they are counted by now.
  const all = await client.execute('query-blockstats', { 'query-nodes': true }, command_timeout_ms);
  const name = diskName(
    disks,
    disks.findIndex((disk) => disk.uuid === uuid),
  );
  const node = (all as readonly NodeStats[]).find((each) => each['node-name'] === name);
  if (node?.stats.wr_highest_offset === 0) await writeGuestRecord(files, withDisks(record, disks));
}
