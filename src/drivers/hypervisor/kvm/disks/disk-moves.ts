/**
 * Implements the driver's feature `diskMoves`, which moves the disks of a running guest to new volumes. The
 * guest's record lists each new volume for as long as QEMU may have it open beside the old volume.
 */

import { isConfined } from '../../../../config/hypervisors/kvm-values.ts';
import { DriverError } from '../../../types.ts';
import type { DiskMoveProgress, DiskMoves, GuestDisk } from '../../types.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import { withAccessIn } from '../profile/disk-access.ts';
import type { QmpClient } from '../qmp.ts';
import type { GuestStatus } from '../status.ts';
import {
  copyFailure,
  io_timeout_ms,
  isReady,
  jobOf,
  joinVolumes,
  keepOneVolume,
  type MovingDisk,
  startCopy,
  withTarget,
  writesBoth,
} from './moving-disk.ts';

function movingDisks({ guest, moves = {} }: GuestRecord): readonly MovingDisk[] {
  return guest.disks.flatMap(({ uuid }, index) => {
    const target = moves[uuid];
    return target === undefined ? [] : [{ guest, index, target }];
  });
}

function problemOf({ guest, moves, capture }: GuestRecord, disks: readonly string[]): string | null {
  if (guest.helper) return 'it is running a helper image';
  if (isConfined(guest.hvparams)) return 'with use_chroot or security_model, QEMU cannot open new disks';
  if (guest.disks.some(({ role }) => role))
    return 'its UEFI variables or TPM state cannot be moved while it runs';
  if (moves !== undefined) return 'an earlier conversion has not been cleaned up yet';
  if (capture !== undefined) return 'its disks are still being read for a backup or snapshot';
  const same = guest.disks.length === disks.length && guest.disks.every(({ uuid }) => disks.includes(uuid));
  return same ? null : 'a change of its disks is waiting for the next start';
}

/**
 * The guest must not notice the move, so the new disk keeps the slot, mode and serial number of the old one.
 */
function targetFor(old: GuestDisk, volume: GuestDisk): GuestDisk {
  const { times = 0, first_uuid = old.uuid } = old.moved ?? {};
  const slot = old.slot === undefined ? {} : { slot: old.slot };
  return { ...volume, mode: old.mode, ...slot, moved: { times: times + 1, first_uuid } };
}

async function begin(
  client: QmpClient,
  files: GuestFiles,
  volumes: ReadonlyMap<string, GuestDisk>,
): Promise<void> {
  let record = await needGuestRecord(files);
  if (![...volumes].every(([old, { uuid }]) => record.moves?.[old]?.uuid === uuid)) {
    const problem = problemOf(record, [...volumes.keys()]);
    if (problem !== null)
      throw new DriverError('unsupported', `cannot move the disks of ${record.guest.name}: ${problem}`);
    const moves: Record<string, GuestDisk> = {};
    for (const old of record.guest.disks)
      moves[old.uuid] = await withAccessIn(record.guest, targetFor(old, volumes.get(old.uuid)!));
    record = { ...record, moves };
    await writeGuestRecord(files, record);
  }
  for (const moving of movingDisks(record)) await startCopy(client, moving);
}

/**
 * Returns the disks that are being moved. Throws if the record lists no moves, as after a restart of the
 * guest, which creates a new record.
 */
async function needMovingDisks(files: GuestFiles): Promise<readonly MovingDisk[]> {
  const record = await needGuestRecord(files);
  if (record.moves === undefined)
    throw new DriverError('failed', `the disks of ${record.guest.name} are no longer being copied`);
  return movingDisks(record);
}

async function progress(client: QmpClient, files: GuestFiles): Promise<DiskMoveProgress> {
  const sum = { done_bytes: 0, total_bytes: 0, ready: true };
  for (const moving of await needMovingDisks(files)) {
    const job = await jobOf(client, moving);
    if (job === undefined && (await writesBoth(client, moving))) continue;
    if (job === undefined || job.status === 'concluded') throw copyFailure(moving, job);
    sum.done_bytes += job['current-progress'];
    sum.total_bytes += job['total-progress'];
    sum.ready &&= isReady(job);
  }
  return sum;
}

async function settle(
  client: QmpClient,
  files: GuestFiles,
  volumes: readonly string[],
  keep: 'old' | 'new',
): Promise<boolean> {
  const record = await needGuestRecord(files);
  let { guest } = record;
  const all = movingDisks(record);
  if (!all.some(({ target }) => volumes.includes(target.uuid))) return false;
  for (const moving of all) {
    await keepOneVolume(client, moving, keep);
    if (keep === 'new') guest = withTarget({ ...moving, guest });
  }
  const { moves: _over, ...rest } = record;
  await writeGuestRecord(files, { ...rest, guest });
  return true;
}

export function createDiskMoves(guests: GuestProcesses, status: GuestStatus): DiskMoves {
  return {
    problem: async (name, disks) => problemOf(await guests.runningRecord(name), disks),
    begin: (name, volumes) =>
      guests.monitor(name, (client, files) => begin(client, files, volumes), io_timeout_ms),
    progress: (name) => guests.monitor(name, progress, io_timeout_ms),
    async join(name) {
      const join = async (client: QmpClient, files: GuestFiles): Promise<void> => {
        const all = await needMovingDisks(files);
        await status.whilePaused(name, client, io_timeout_ms, async () => {
          for (const moving of all) await joinVolumes(client, moving);
        });
      };
      await guests.monitor(name, join, io_timeout_ms);
    },
    async settle(name, volumes, keep) {
      if (!(await guests.exists(name)) || (await guests.record(name))?.moves === undefined) return false;
      const finish = async (client: QmpClient, files: GuestFiles): Promise<boolean> => {
        await status.endOwnPause(name, client);
        return await settle(client, files, volumes, keep);
      };
      return await guests.monitor(name, finish, io_timeout_ms);
    },
  };
}
