/** Overwrites the disks of a stopped instance as a fenced program (docs/internals/fencing.md, "Programs that write to disks"). */

import type { Instance } from '../../config/model.ts';
import { withSource } from '../../drivers/storage/copy-source.ts';
import type { DiskAccess, DiskSpec, StorageDriver } from '../../drivers/storage/types.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { evictClients, hasClients } from './disk-clients.ts';
import { chunk_bytes } from './disk-copy.ts';
import { withFencedStorage } from './fence-program.ts';
import { needNoGuest, ownDisks } from './instance.ts';
import { type ActionContext, type ActionWorld, instanceOf } from './types.ts';

const bytes_per_mib = 1 << 20;
const zeros = Buffer.alloc(chunk_bytes);

/** Makes sure that no guest and no former owner can write the instance's disks, and that the secondary replicas are out of sync. */
export async function claimDisks(world: ActionWorld, instance: Instance, signal: AbortSignal): Promise<void> {
  if (instance.owner.node !== world.node_uuid)
    throw new Error(`this node is not the primary node of ${instance.name}`);
  await needNoGuest(world, instance);
  if (hasClients(instance)) await evictClients(world, instance, signal);
  await ownDisks(world, instance);
}

/**
 * Runs `use` when no guest and no former owner can write the instance's disks, and the secondary replicas are out of sync.
 * The disks are active meanwhile. The verb that calls it must be listed in `needs_lease` and `writers` (index.ts).
 */
export async function withOverwrittenDisks<T>(
  world: ActionWorld,
  uuid: string,
  ctx: ActionContext,
  use: (storage: StorageDriver, disks: readonly DiskSpec[]) => Promise<T>,
): Promise<T> {
  const instance = instanceOf(world, uuid);
  await claimDisks(world, instance, ctx.signal);
  const disks = diskSpecs(world.state, instance);
  return withFencedStorage(world, instance.disk_template, disks, ctx.signal, (storage) =>
    use(storage, disks),
  );
}

/** Writes only the ranges that differ, so holes stay holes, and then syncs. Both offsets are in MiB. */
async function overwriteRange(
  storage: StorageDriver,
  disk: DiskSpec,
  [from_mib, to_mib]: readonly [number, number],
  read: (offset: number) => Promise<Buffer>,
  ctx: ActionContext,
): Promise<void> {
  const total = disk.size * bytes_per_mib;
  for (let at = from_mib * bytes_per_mib; at < to_mib * bytes_per_mib; at += chunk_bytes) {
    const [wanted, present] = await Promise.all([read(at), storage.read(disk, at, chunk_bytes)]);
    ctx.signal.throwIfAborted();
    if (wanted.length !== chunk_bytes)
      throw new Error(
        `the data for disk ${disk.index} ends at offset ${at + wanted.length}, before its recorded size`,
      );
    if (!wanted.equals(present)) await storage.write(disk, at, wanted);
    ctx.progress({
      text: `writing disk ${disk.index}`,
      done: at + chunk_bytes,
      total,
      unit: 'bytes',
      eta_s: null,
    });
  }
  await storage.sync(disk);
}

/** Zeroes the part by which a disk has grown since it had `size_mib`. */
export function zeroBeyond(
  storage: StorageDriver,
  disk: DiskSpec,
  size_mib: number,
  ctx: ActionContext,
): Promise<void> {
  return overwriteRange(storage, disk, [size_mib, disk.size], () => Promise.resolve(zeros), ctx);
}

/** Durably replaces the data of a disk with `size_mib` of raw data from `source`, followed by zeros. */
export async function overwriteDisk(
  storage: StorageDriver,
  disk: DiskSpec,
  source: DiskAccess,
  size_mib: number,
  ctx: ActionContext,
): Promise<void> {
  if (size_mib > disk.size)
    throw new Error(`disk ${disk.index} has ${disk.size} MiB, but its new data has ${size_mib} MiB`);
  await withSource(source, ctx.signal, (from) =>
    overwriteRange(storage, disk, [0, size_mib], (offset) => from.read(chunk_bytes, offset), ctx),
  );
  await zeroBeyond(storage, disk, size_mib, ctx);
}
