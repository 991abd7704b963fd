/**
 * Overwrites the disks of a stopped instance. If the disks are shared or mirrored, the writing process is
 * fenced like a guest: it is killed if this node loses its lease, so it cannot write after a failover
 * (docs/internals/fencing.md, "Programs that write to disks").
 */

import type { Instance } from '../../../config/model.ts';
import { withSource } from '../../../drivers/storage/copy-source.ts';
import { holesBy, readHoles } from '../../../drivers/storage/holes.ts';
import type { DiskAccess, DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type ActionContext, type ActionWorld, instanceOf } from '../../base/steps/types.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { needNoGuest, ownDisks } from '../guests/instance.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import { evictClients, hasClients } from './disk-clients.ts';
import { chunk_bytes } from './disk-copy.ts';

/** The amount of data that is read at a time. It is compared and written in smaller chunks. */
const block_bytes = 8 * chunk_bytes;
const zeros = Buffer.alloc(block_bytes);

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
  storage: StorageDriver,
  disk: DiskSpec,
  [from_mib, to_mib]: readonly [number, number],
  read: (length: number, offset: number) => Promise<Buffer>,
  ctx: ActionContext,
): Promise<void> {
  if (from_mib >= to_mib) return;
  const [text, total, end] = [
    `writing disk ${disk.index}`,
    disk.size * bytes_per_mib,
    to_mib * bytes_per_mib,
  ];
  const isHole = holesBy(readHoles(await storage.activate(disk, 'exclusive'), ctx.signal));
  const readPresent = async (length: number, offset: number): Promise<Uint8Array> =>
    (await isHole(offset, length)) ? zeros : await storage.read(disk, offset, length);
  for (let at = from_mib * bytes_per_mib; at < end; at += block_bytes) {
    const length = Math.min(block_bytes, end - at);
    const [wanted, present] = await Promise.all([read(length, at), readPresent(length, at)]);
    if (wanted.length !== length)
      throw new Error(
        `the data for disk ${disk.index} ends at offset ${at + wanted.length}, before its recorded size`,
      );
    for (let from = 0; from < length; from += chunk_bytes) {
      ctx.signal.throwIfAborted();
      const chunk = wanted.subarray(from, from + chunk_bytes);
      if (!chunk.equals(present.subarray(from, from + chunk_bytes)))
        await storage.write(disk, at + from, chunk);
    }
    ctx.progress({ text, done: at + length, total, unit: 'bytes', eta_s: null });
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
  return overwriteRange(
    storage,
    disk,
    [size_mib, disk.size],
    async (length) => zeros.subarray(0, length),
    ctx,
  );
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
    overwriteRange(storage, disk, [0, size_mib], (length, offset) => from.read(length, offset), ctx),
  );
  await zeroBeyond(storage, disk, size_mib, ctx);
}
