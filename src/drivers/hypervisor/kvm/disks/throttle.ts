/**
 * Limits the I/O of a guest's disks. The limits are set on the devices and not as filter nodes: they then do
 * not slow down block jobs, and QEMU ignores them while it drains a disk, so they never delay `stop`.
 */

import { isDeepStrictEqual } from 'node:util';
import type { DiskLimits, GuestDisk } from '../../types.ts';
import { type GuestFiles, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { deviceId, diskName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

type Throttle = Readonly<Record<string, number>>;

interface BlockDevice {
  /** The device's id, or a path that contains it. */
  readonly qdev?: string;
  readonly inserted?: Readonly<Record<string, unknown>>;
}

/**
 * The largest limit that QEMU accepts. It is set in place of a limit that is removed. Turning throttling off
 * would drain the disk, and all of QEMU would then hang if the storage has stalled.
 */
export const unreachable_bps = 10 ** 15;

/**
 * Returns QEMU's total, read and write limits for one kind of limit (IOPS or bandwidth). QEMU refuses a total
 * together with a limit for one direction, so the total then applies to each direction.
 */
function threeLimits(prefix: string, unit: number, total = 0, read = 0, write = 0): Throttle {
  const split = read > 0 || write > 0;
  const lower = (own: number): number => (own > 0 && total > 0 ? Math.min(own, total) : own || total);
  return {
    [prefix]: split ? 0 : total * unit,
    [`${prefix}_rd`]: split ? lower(read) * unit : 0,
    [`${prefix}_wr`]: split ? lower(write) * unit : 0,
  };
}

function throttleOf(limits: DiskLimits = {}): Throttle {
  return {
    ...threeLimits('iops', 1, limits['total-iops'], limits['read-iops'], limits['write-iops']),
    ...threeLimits(
      'bps',
      1024,
      limits['total-bandwidth'],
      limits['read-bandwidth'],
      limits['write-bandwidth'],
    ),
  };
}

async function applyLimits(client: QmpClient, disks: readonly GuestDisk[]): Promise<void> {
  const devices = (await client.execute('query-block', undefined, command_timeout_ms)) as BlockDevice[];
  for (const [index, { limits }] of disks.entries()) {
    const id = deviceId(diskName(disks, index));
    const device = devices.find(({ qdev = '' }) => qdev.split('/').includes(id));
    // The guest may have released the disk.
    if (device?.inserted === undefined) continue;
    const wanted = throttleOf(limits);
    if (Object.entries(wanted).every(([key, value]) => device.inserted?.[key] === value)) continue;
    const throttle = limits === undefined ? { ...wanted, bps: unreachable_bps } : wanted;
    await client.execute('block_set_io_throttle', { id: device.qdev, ...throttle }, command_timeout_ms);
  }
}

/** Applies the limits to devices that QEMU has just created. */
export async function limitNewDisks(client: QmpClient, disks: readonly GuestDisk[]): Promise<void> {
  if (disks.some(({ limits }) => limits !== undefined)) await applyLimits(client, disks);
}

/**
 * Changes the limits of a running guest. They are also written to its record, from which a migration starts
 * the QEMU on the target.
 */
export async function changeLimits(
  client: QmpClient,
  files: GuestFiles,
  wanted: ReadonlyMap<string, DiskLimits | undefined>,
): Promise<void> {
  const record = await needGuestRecord(files);
  const disks = record.guest.disks.map((disk): GuestDisk => {
    if (!wanted.has(disk.uuid)) return disk;
    const { limits: _former, ...rest } = disk;
    const limits = wanted.get(disk.uuid);
    return { ...rest, ...(limits && { limits }) };
  });
  if (!isDeepStrictEqual(disks, record.guest.disks))
    await writeGuestRecord(files, { ...record, guest: { ...record.guest, disks } });
  await applyLimits(client, disks);
}
