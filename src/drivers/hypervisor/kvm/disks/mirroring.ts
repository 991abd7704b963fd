/**
 * Implements the driver's feature `mirror`. It keeps a guest's record consistent with the block jobs of
 * replica-disks.ts.
 */

import type { GuestMirror, GuestMirroring } from '../../types.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms, queryStatus, withMonitor } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import type { QmpClient } from '../qmp.ts';
import type { GuestStatus } from '../status.ts';
import { growEven } from './even-jobs.ts';
import { growDisk } from './grow-disk.ts';
import { jobName } from './mirror-graph.ts';
import { mirrorSupport, probeQemu } from './mirror-support.ts';
import { beginReplicas, dropReplica, replicasOf, resumeReplica, withRenewed } from './replica-disks.ts';
import { switchReplicas } from './switch-replicas.ts';

/** Starts mirroring the disks of a migrated guest that has not run here yet. */
export async function mirrorFromHere(
  client: QmpClient,
  files: GuestFiles,
  mirrors: ReadonlyMap<string, GuestMirror>,
): Promise<void> {
  const record = await needGuestRecord(files);
  const support = await mirrorSupport(client, files);
  // If the record already has mirrors, an earlier agent began this step and died. The guest may have run
  // since, so any job that is still missing copies the whole disk.
  const begun = record.guest.disks.some(({ mirror }) => mirror !== undefined);
  if (begun) return await beginReplicas(client, record.guest.disks, support);
  const disks = record.guest.disks.map((disk) => {
    const mirror = mirrors.get(disk.uuid);
    return mirror === undefined ? disk : { ...disk, mirror };
  });
  await writeGuestRecord(files, { ...record, guest: { ...record.guest, disks: withRenewed(disks) } });
  await beginReplicas(client, disks, support);
}

/** @param renew_timeout_ms How long to wait for QEMU's monitor before a full resync is started. */
export function createMirroring(
  guests: GuestProcesses,
  status: GuestStatus,
  renew_timeout_ms: number,
  run_dir: string,
): GuestMirroring {
  return {
    async jobs(name, drain) {
      if (!(await guests.exists(name))) return [];
      return await guests.turns.take(name, async () => {
        // The record is read while the guest's lock (its "turn") is held, so that it describes the same jobs
        // as QEMU's answer.
        const disks = (await guests.record(name))?.guest.disks ?? [];
        return await withMonitor(guests.files(name), command_timeout_ms, (client) =>
          replicasOf(client, disks, drain),
        );
      });
    },
    grow: (name, disk, size_bytes) =>
      guests.monitor(name, (client, files) =>
        status.whilePaused(name, client, renew_timeout_ms, () => growEven(client, files, disk, size_bytes)),
      ),
    switchTo: (name, node) => guests.monitor(name, (client, files) => switchReplicas(client, files, node)),
    retry: (name) => status.retryFailed(name),
    async resume(name, disk, bytes_per_s) {
      const disks = (await guests.record(name))?.guest.disks ?? [];
      await guests.monitor(name, (client) => resumeReplica(client, disks, disk, bytes_per_s));
    },
    limit: (name, disk, speed) =>
      guests.monitor(name, async (client, files) => {
        const { disks } = (await needGuestRecord(files)).guest;
        const index = disks.findIndex(({ uuid }) => uuid === disk);
        await client.execute(
          'block-job-set-speed',
          { device: jobName(disks, index), speed },
          command_timeout_ms,
        );
      }),
    probe: (hvparams) => probeQemu(run_dir, hvparams),
    renew(name, disk, epoch, size_bytes) {
      const renew = async (client: QmpClient, files: GuestFiles): Promise<void> => {
        const record = await needGuestRecord(files);
        const { guest } = record;
        const support = await mirrorSupport(client, files);
        // QEMU cannot resize a disk that has a mirror job, and can crash if a job ends during a write.
        const drop = (): Promise<void> => dropReplica(client, guest.disks, disk);
        const is_running = (await queryStatus(client, command_timeout_ms)) === 'running';
        await (is_running ? status.whilePaused(name, client, renew_timeout_ms, drop) : drop());
        await growDisk(client, guest.disks, disk, size_bytes);
        // Write the record first. Otherwise, after a crash, the new job would be mistaken for the old job,
        // and would copy only a part of the disk.
        const disks = withRenewed(guest.disks, disk, epoch);
        await writeGuestRecord(files, { ...record, guest: { ...guest, disks } });
        await beginReplicas(client, disks, support);
      };
      return guests.monitor(name, renew, renew_timeout_ms);
    },
  };
}
