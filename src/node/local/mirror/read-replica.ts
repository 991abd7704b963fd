/** Reads a whole replica, to prove that a resync can copy it before the other replica is deleted. */

import { usesDiskGate } from '../../../config/disk-templates.ts';
import { visitChunks } from '../../../drivers/storage/copy/visit-chunks.ts';
import { mapVolume } from '../../../drivers/storage/copy/volume-sides.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { copying, pacer } from '../disks/copy-control.ts';
import { type Comparison, chunk_bytes } from './compare.ts';
import { type MirroredDisk, resyncRate } from './disks.ts';

/** @throws Error with the offset of the first part that cannot be read. */
export async function readWholeReplica(
  world: ActionWorld,
  one: MirroredDisk,
  ctx: ActionContext,
): Promise<Comparison> {
  const { env, state, drivers, node_uuid } = world;
  const { disk, spec } = one;
  const storage = storageOf(drivers, disk.dev_type);
  const total = spec.size * bytes_per_mib;
  if (usesDiskGate(disk.dev_type)) await storage.activate(spec, 'exclusive');
  const options = {
    ...copying(world, ctx, 'reading the primary replica', total),
    pace: pacer(env, () => resyncRate(state, one, node_uuid)),
    size_bytes: total,
    chunk_bytes,
    concurrency: 1,
  };
  await visitChunks([mapVolume(storage, spec)], options, async ({ offset, length }) => {
    await storage.hash(spec, offset, length, length).catch(({ message }: Error) => {
      throw new Error(`disk/${spec.index} cannot be read after byte ${offset}: ${message}`);
    });
    return length;
  });
  return { compared_bytes: total, differing: [], differing_bytes: 0, restless_bytes: 0 };
}
