/**
 * Overwrites the disks of a stopped instance. If the disks are shared or mirrored, the writing process is
 * fenced like a guest: it is killed if this node loses its lease, so it cannot write after a failover
 * (docs/internals/fencing.md, "Programs that write to disks").
 */

import type { Instance } from '../../../config/model.ts';
import { type CopySource, copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import { no_data } from '../../../drivers/storage/copy/data-map.ts';
import { withSource } from '../../../drivers/storage/copy/reader.ts';
import {
  type Bytes,
  pieceOf,
  volume_chunks,
  volumeTarget,
  wholeSource,
} from '../../../drivers/storage/copy/volume-sides.ts';
import type { DiskAccess, DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type ActionContext, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { needNoGuest, ownDisks } from '../guests/instance.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import { copying } from './copy-control.ts';
import { evictClients, hasClients } from './disk-clients.ts';

/**
 * Ensures that no guest and no former primary node can write to the instance's disks, and that the secondary
 * replicas are marked as out of sync.
 */
export async function claimDisks(world: ActionWorld, instance: Instance, signal: AbortSignal): Promise<void> {
  if (instance.owner.node !== world.node_uuid)
    throw new Error(`this node is not the primary node of ${instance.name}`);
  await needNoGuest(world, instance);
  if (hasClients(instance)) await evictClients(world, instance, signal);
  await ownDisks(world, instance);
}

/**
 * Runs `use` once no guest and no former primary node can write to the instance's disks, and the secondary
 * replicas are marked as out of sync. The disks are active while `use` runs. The definition of the node
 * action (verb) that calls this function must set the flags `lease` and `writes`.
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
  world: ActionWorld,
  storage: StorageDriver,
  disk: DiskSpec,
  [from_mib, to_mib]: readonly [number, number],
  source: CopySource<Bytes>,
  ctx: ActionContext,
): Promise<void> {
  if (from_mib >= to_mib) return;
  await storage.activate(disk, 'exclusive');
  await copyExtents(source, volumeTarget(storage, disk), {
    ...copying(world, ctx, `writing disk ${disk.index}`, disk.size * bytes_per_mib),
    ...volume_chunks,
    from_bytes: from_mib * bytes_per_mib,
    size_bytes: to_mib * bytes_per_mib,
  });
}

/** Zeroes the part by which a disk has grown since it had `size_mib`. */
export function zeroBeyond(
  world: ActionWorld,
  storage: StorageDriver,
  disk: DiskSpec,
  size_mib: number,
  ctx: ActionContext,
): Promise<void> {
  const empty = { map: no_data, read: async () => pieceOf(new Uint8Array()) };
  return overwriteRange(world, storage, disk, [size_mib, disk.size], empty, ctx);
}

/** Durably replaces the data of a disk with `size_mib` of raw data from `source`, followed by zeros. */
export async function overwriteDisk(
  world: ActionWorld,
  storage: StorageDriver,
  disk: DiskSpec,
  source: DiskAccess,
  size_mib: number,
  ctx: ActionContext,
): Promise<void> {
  if (size_mib > disk.size)
    throw new Error(`disk ${disk.index} has ${disk.size} MiB, but its new data has ${size_mib} MiB`);
  await withSource(source, ctx.signal, (from) =>
    overwriteRange(
      world,
      storage,
      disk,
      [0, size_mib],
      wholeSource(from, `the data for disk ${disk.index}`),
      ctx,
    ),
  );
  await zeroBeyond(world, storage, disk, size_mib, ctx);
}
