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
import type { MirrorSupport } from './mirror-probe.ts';
import { mirrorSupport } from './mirror-support.ts';
import {
  copyFailure,
  io_timeout_ms,
  isMirrored,
  isReady,
  jobOf,
  joinVolumes,
  keepOneVolume,
  type MovingDisk,
  movingDisks,
  namesOf,
  startCopy,
  withTarget,
  writesBoth,
} from './moving-disk.ts';
import {
  abandonChain,
  attachChain,
  awaitSent,
  connectReplica,
  detachChain,
  finishSending,
  isAttached,
  sendHoles,
  sendJob,
} from './moving-mirror.ts';
import { beginReplicas, dropReplica } from './replica-disks.ts';

/** Runs `act` while the guest is paused. */
type Paused = (act: () => Promise<void>) => Promise<void>;

function problemOf(
  { guest, moves, capture }: GuestRecord,
  disks: readonly string[],
  moving = disks,
): string | null {
  if (guest.helper) return 'it is running a helper image';
  if (isConfined(guest.hvparams)) return 'with use_chroot or security_model, QEMU cannot open new disks';
  if (guest.disks.some(({ uuid, role }) => role && moving.includes(uuid)))
    return 'its UEFI variables or TPM state cannot be moved while it runs';
  if (moves !== undefined) return 'an earlier conversion or move has not been cleaned up yet';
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
  return {
    ...volume,
    mode: old.mode,
    ...slot,
    ...(old.pauses_on_error && { pauses_on_error: true }),
    moved: { times: times + 1, first_uuid },
  };
}

async function begin(
  client: QmpClient,
  files: GuestFiles,
  volumes: ReadonlyMap<string, GuestDisk>,
  rates: ReadonlyMap<string, number> | undefined,
  paused: Paused,
): Promise<void> {
  let record = await needGuestRecord(files);
  if (![...volumes].every(([old, { uuid }]) => record.moves?.[old]?.uuid === uuid)) {
    const staying = record.guest.disks.map(({ uuid }) => uuid).filter((uuid) => !volumes.has(uuid));
    const problem = problemOf(record, [...staying, ...volumes.keys()], [...volumes.keys()]);
    if (problem !== null)
      throw new DriverError('unsupported', `cannot move the disks of ${record.guest.name}: ${problem}`);
    const moves: Record<string, GuestDisk> = {};
    for (const old of record.guest.disks.filter(({ uuid }) => volumes.has(uuid)))
      moves[old.uuid] = await withAccessIn(record.guest, targetFor(old, volumes.get(old.uuid)!));
    record = { ...record, moves };
    await writeGuestRecord(files, record);
  }
  for (const moving of movingDisks(record)) {
    const bytes_per_s = rates?.get(moving.target.uuid) ?? 0;
    if (!isMirrored(moving)) await startCopy(client, moving, bytes_per_s);
    else if (!(await isAttached(client, moving))) {
      await connectReplica(client, moving);
      await paused(() => attachChain(client, moving, bytes_per_s));
      await sendHoles(client, moving);
    }
  }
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
    const job = await jobOf(client, namesOf(moving).job);
    const sending = isMirrored(moving) ? await sendJob(client, moving) : undefined;
    if (job === undefined && (await writesBoth(client, moving))) continue;
    if (job === undefined || job.status === 'concluded') throw copyFailure(moving, job);
    for (const each of sending ? [job, sending] : [job]) {
      sum.done_bytes += each['current-progress'];
      sum.total_bytes += each['total-progress'];
      sum.ready &&= isReady(each);
    }
  }
  return sum;
}

/**
 * Replaces the jobs of moved mirrors with ordinary mirror jobs. The gate serves one job of a disk at a time,
 * so the guest must be paused, and the record keeps it so if this is interrupted.
 */
async function remirror(
  client: QmpClient,
  files: GuestFiles,
  record: GuestRecord,
  settled: GuestRecord,
  support: MirrorSupport,
): Promise<void> {
  const all = movingDisks(record);
  const even = [...(record.unmirrored?.even ?? [])];
  await writeGuestRecord(files, { ...record, unmirrored: { even } });
  for (const moving of all) if (await finishSending(client, moving)) even.push(moving.target.uuid);
  await writeGuestRecord(files, { ...record, unmirrored: { even } });
  for (const moving of all) {
    await dropReplica(client, record.guest.disks, record.guest.disks[moving.index]!.uuid);
    await detachChain(client, moving, 'new');
  }
  const disks = settled.guest.disks.map(({ mirror, ...disk }) =>
    all.some(({ target }) => target.uuid === disk.uuid)
      ? { ...disk, mirror: { ...mirror!, even: even.includes(disk.uuid) } }
      : disk,
  );
  await beginReplicas(client, disks, support);
  await writeGuestRecord(files, settled);
}

async function settle(
  client: QmpClient,
  files: GuestFiles,
  volumes: readonly string[],
  keep: 'old' | 'new',
  paused: Paused,
): Promise<boolean> {
  const record = await needGuestRecord(files);
  let { guest } = record;
  const all = movingDisks(record);
  if (!all.some(({ target }) => volumes.includes(target.uuid))) return false;
  for (const moving of all) {
    if (keep === 'old' && isMirrored(moving)) await abandonChain(client, moving);
    else await keepOneVolume(client, moving, keep);
    if (keep === 'new') guest = withTarget({ ...moving, guest });
  }
  const { moves: _over, unmirrored: _ended, ...rest } = record;
  if (keep === 'new' && all.some(isMirrored)) {
    const support = await mirrorSupport(client, files);
    await paused(() => remirror(client, files, record, { ...rest, guest }, support));
  } else await writeGuestRecord(files, { ...rest, guest });
  return true;
}

export function createDiskMoves(guests: GuestProcesses, status: GuestStatus): DiskMoves {
  const pausing =
    (name: string, client: QmpClient): Paused =>
    (act) =>
      status.whilePaused(name, client, io_timeout_ms, act);
  return {
    problem: async (name, disks, moving) => problemOf(await guests.runningRecord(name), disks, moving),
    begin: (name, volumes, rates) =>
      guests.monitor(
        name,
        (client, files) => begin(client, files, volumes, rates, pausing(name, client)),
        io_timeout_ms,
      ),
    progress: (name) => guests.monitor(name, progress, io_timeout_ms),
    async join(name) {
      const join = async (client: QmpClient, files: GuestFiles): Promise<void> => {
        const all = await needMovingDisks(files);
        await status.whilePaused(name, client, io_timeout_ms, async () => {
          for (const moving of all.filter(isMirrored)) await awaitSent(client, moving);
          for (const moving of all) await joinVolumes(client, moving);
        });
      };
      await guests.monitor(name, join, io_timeout_ms);
    },
    async settle(name, volumes, keep) {
      if (!(await guests.exists(name)) || (await guests.record(name))?.moves === undefined) return false;
      const finish = async (client: QmpClient, files: GuestFiles): Promise<boolean> => {
        await status.endOwnPause(name, client);
        return await settle(client, files, volumes, keep, pausing(name, client));
      };
      return await guests.monitor(name, finish, io_timeout_ms);
    },
  };
}
