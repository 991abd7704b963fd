/**
 * Implements the driver's feature `diskMoves`, which moves the disks of a running guest to new volumes. The
 * guest's record lists each new volume for as long as QEMU may have it open beside the old volume.
 */

import { isConfined } from '../../../../config/hypervisors/kvm-values.ts';
import { DriverError } from '../../../types.ts';
import type { DiskMoveProgress, DiskMoves, GuestDisk } from '../../types.ts';
import type { Destinations } from '../destinations/destinations.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import { withAccessIn } from '../profile/disk-access.ts';
import type { QmpClient } from '../qmp.ts';
import type { GuestStatus } from '../status.ts';
import type { MirrorSupport } from './mirror-probe.ts';
import { mirrorSupport } from './mirror-support.ts';
import { connectRelay, destinationOf, disconnectRelay, hasBegun, unopened } from './move-destinations.ts';
import {
  copyFailure,
  endJob,
  finishCopy,
  io_timeout_ms,
  isMirrored,
  isOver,
  isReady,
  jobOf,
  joinVolumes,
  keepOneVolume,
  type MovingDisk,
  movingDisks,
  namesOf,
  newFile,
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
  jobNames,
  sendHoles,
  sendJob,
} from './moving-mirror.ts';
import { beginReplicas, dropReplica } from './replica-disks.ts';

/** Runs `act` while the guest is paused. */
type Paused = (act: () => Promise<void>) => Promise<void>;

/** The beginning of the errors of the new volumes. */
const new_storage = 'cannot copy disks: their new storage';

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
  const { slot, place, serial } = old;
  const { place: _place, serial: _serial, ...storage } = volume;
  return {
    ...storage,
    mode: old.mode,
    ...(slot !== undefined && { slot }),
    ...(place && { place }),
    ...(serial && { serial }),
    ...(old.pauses_on_error && { pauses_on_error: true }),
    moved: { times: times + 1, first_uuid },
  };
}

const hasMoves = ({ moves }: GuestRecord, volumes: ReadonlyMap<string, GuestDisk>): boolean =>
  [...volumes].every(([old, { uuid }]) => moves?.[old]?.uuid === uuid);

/** Lists the new volumes in the guest's record, unless it has them. */
async function noteMoves(files: GuestFiles, volumes: ReadonlyMap<string, GuestDisk>): Promise<GuestRecord> {
  let record = await needGuestRecord(files);
  if (!hasMoves(record, volumes)) {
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
  return record;
}

async function startCopies(
  client: QmpClient,
  all: readonly MovingDisk[],
  rates: ReadonlyMap<string, number> | undefined,
  paused: Paused,
): Promise<void> {
  await connectRelay(client, all);
  for (const moving of all) {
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
 * @param volumes The moves that the record must list. A job may have been rolled back during a long wait.
 */
async function needMovingDisks(
  files: GuestFiles,
  volumes: ReadonlyMap<string, GuestDisk> = new Map(),
): Promise<readonly MovingDisk[]> {
  const record = await needGuestRecord(files);
  if (record.moves === undefined || !hasMoves(record, volumes))
    throw new DriverError('failed', `the disks of ${record.guest.name} are no longer being copied`);
  return movingDisks(record);
}

async function progress(client: QmpClient, files: GuestFiles): Promise<DiskMoveProgress> {
  const sum = { done_bytes: 0, total_bytes: 0, ready: true };
  for (const moving of await needMovingDisks(files)) {
    const job = await jobOf(client, namesOf(moving).job);
    const sending = isMirrored(moving) ? await sendJob(client, moving) : undefined;
    if (job === undefined && (await writesBoth(client, moving))) continue;
    if (job === undefined || isOver(job)) throw copyFailure(moving, job);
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

async function cancelJobs(client: QmpClient, all: readonly MovingDisk[], paused: Paused): Promise<void> {
  const names = await Promise.all(all.map((moving) => jobNames(client, moving)));
  if (names.flat().length === 0) return;
  await paused(async () => {
    for (const [at, moving] of all.entries())
      for (const name of names[at]!) await endJob(client, moving, true, name);
  });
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
  if (keep === 'old') await cancelJobs(client, all, paused);
  for (const moving of all) {
    if (keep === 'old' && isMirrored(moving)) await abandonChain(client, moving);
    else await keepOneVolume(client, moving, keep);
    if (keep === 'new') guest = withTarget({ ...moving, guest });
  }
  await disconnectRelay(client, all);
  const { moves: _over, unmirrored: _ended, ...rest } = record;
  if (keep === 'new' && all.some(isMirrored)) {
    const support = await mirrorSupport(client, files);
    await paused(() => remirror(client, files, record, { ...rest, guest }, support));
  } else await writeGuestRecord(files, { ...rest, guest });
  return true;
}

export function createDiskMoves(
  guests: GuestProcesses,
  status: GuestStatus,
  destinations: Destinations,
): DiskMoves {
  const pausing =
    (name: string, client: QmpClient): Paused =>
    (act) =>
      status.whilePaused(name, client, io_timeout_ms, act);
  const monitor = <T>(name: string, act: (client: QmpClient, files: GuestFiles) => Promise<T>): Promise<T> =>
    guests.monitor(name, act, io_timeout_ms);
  /** QEMU does not say which error has stopped a job. */
  const explained = <T>(name: string, work: Promise<T>): Promise<T> =>
    work.catch(async (error: unknown) => {
      await destinations.check(name, new_storage);
      throw error;
    });

  async function open(name: string): Promise<void> {
    const find = async (client: QmpClient, files: GuestFiles): Promise<readonly MovingDisk[]> => {
      await progress(client, files);
      return await unopened(client, await needMovingDisks(files));
    };
    // All of QEMU would wait if it opened a volume that hangs.
    for (const moving of await monitor(name, find))
      await destinations.probe(moving.guest, namesOf(moving).relayed);
    await monitor(name, async (client, files) => {
      for (const moving of await find(client, files))
        await client.execute('blockdev-add', newFile(moving), io_timeout_ms);
    });
  }

  async function join(name: string): Promise<void> {
    await open(name);
    const guest = await monitor(name, async (client, files) => {
      const all = await needMovingDisks(files);
      await status.whilePaused(name, client, io_timeout_ms, async () => {
        for (const moving of all.filter(isMirrored)) await awaitSent(client, moving);
        for (const moving of all) await finishCopy(client, moving);
        for (const moving of all) await joinVolumes(client, moving);
        await disconnectRelay(client, all);
      });
      return all[0]!.guest;
    });
    // Fencing does not cover the storage daemon, so it must be gone before the volumes become disks.
    if (!(await destinations.close(guest)))
      throw new DriverError('timeout', `${new_storage} has stopped answering`, 'check that storage');
  }

  return {
    problem: async (name, disks, moving) => problemOf(await guests.runningRecord(name), disks, moving),
    async begin(name, volumes, rates) {
      const fresh = await monitor(name, async (client, files) => {
        const record = await noteMoves(files, volumes);
        return (await hasBegun(client, movingDisks(record))) ? null : record;
      });
      // The monitor stays free meanwhile, because fencing needs it.
      if (fresh !== null) {
        const wanted = await Promise.all(movingDisks(fresh).map(destinationOf));
        await needMovingDisks(guests.files(name), volumes);
        await destinations.open(fresh.guest, new_storage, wanted);
      }
      const start = async (client: QmpClient, files: GuestFiles): Promise<void> => {
        const all = await needMovingDisks(files, volumes);
        await startCopies(client, all, rates, pausing(name, client));
      };
      await explained(name, monitor(name, start));
    },
    progress: (name) => explained(name, monitor(name, progress)),
    open: (name) => explained(name, open(name)),
    join: (name) => explained(name, join(name)),
    async settle(name, volumes, keep) {
      const record = await guests.record(name);
      if (record?.moves === undefined || !(await guests.exists(name))) return false;
      if (!Object.values(record.moves).some(({ uuid }) => volumes.includes(uuid))) return false;
      const finish = (): Promise<boolean> =>
        monitor(name, async (client, files) => {
          await status.endOwnPause(name, client);
          return await settle(client, files, volumes, keep, pausing(name, client));
        });
      return await (keep === 'old' ? destinations.abandon(record.guest, finish) : finish());
    },
  };
}
