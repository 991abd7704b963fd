/** Fills the disks of a stopped instance from a snapshot, or from the disks of another instance. */

import type { DiskSpec } from '../../../drivers/storage/types.ts';
import { type Actions, instanceOf } from '../../base/steps/types.ts';
import { withCapture } from '../disks/capture.ts';
import { overwriteDisk, withOverwrittenDisks, zeroBeyond } from '../disks/overwrite.ts';
import { fetchVolume, yieldingToFailover } from './transfer.ts';
import { hostVolumes, snapshotOf, withOpenVolume } from './volumes.ts';

function diskIn(disks: readonly DiskSpec[], uuid: string | undefined): DiskSpec {
  const found = disks.find((disk) => disk.uuid === uuid);
  if (found === undefined) throw new Error(`the instance has no disk ${uuid}`);
  return found;
}

export const restoreSnapshot: Actions['snapshot.restore'] = (world, args, step) => {
  const snapshot = snapshotOf(world, args.snapshot);
  const ctx = yieldingToFailover(world, snapshot, step);
  return withOverwrittenDisks(world, args.instance, ctx, async (storage, disks) => {
    for (const [index, volume] of hostVolumes(world, snapshot).entries()) {
      if (args.disks[index] === '') continue;
      const disk = diskIn(disks, args.disks[index]);
      const { size } = volume.snapshot;
      if (args.from === world.node_uuid) {
        await withOpenVolume(snapshot, volume, (source) =>
          overwriteDisk(world, storage, disk, source, size, ctx),
        );
        continue;
      }
      await fetchVolume(world, { ...args, index }, storage, { ...disk, size }, ctx);
      await zeroBeyond(world, storage, disk, size, ctx);
    }
    return null;
  });
};

export const cloneDisks: Actions['instance.clone'] = (world, args, ctx) => {
  const source = instanceOf(world, args.source);
  if (source.owner.node !== world.node_uuid)
    throw new Error(`this node is not the primary node of ${source.name}`);
  return withOverwrittenDisks(world, args.instance, ctx, (storage, disks) =>
    withCapture(world, source, { freeze: args.freeze, signal: ctx.signal }, async (capture) => {
      for (const [index, { spec, source: data }] of capture.disks.entries())
        await overwriteDisk(world, storage, diskIn(disks, args.disks[index]), data, spec.size, ctx);
      return null;
    }),
  );
};
