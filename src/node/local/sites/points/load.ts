/**
 * Writes a recovery point, which is a backup received from a paired cluster, to the disks of the stopped copy
 * of that instance here (the standby).
 */

import { type Actions, instanceOf } from '../../../base/steps/types.ts';
import { disksOf, type Manifest } from '../../backups/manifest.ts';
import { verifyBackup, writeDisks } from '../../backups/restore.ts';
import { placedDisks } from '../../disks/disk-clients.ts';
import { claimDisks } from '../../disks/overwrite.ts';
import { needPoint, needStandby, openPoints, readPoint } from './point-store.ts';

type SavedDisk = ReturnType<typeof disksOf>[number];

/**
 * Returns how many files of the chain have already been applied to the disk. A disk that has grown is written
 * again completely, because its new part may contain any data.
 */
function presentLayers(had: SavedDisk | undefined, wanted: SavedDisk): number {
  if (had?.size !== wanted.size) return 0;
  return had.chain.every(({ name }, at) => wanted.chain[at]?.name === name) ? had.chain.length : 0;
}

export function needFittingDisks(
  disks: readonly { readonly spec: { readonly size: number } }[],
  { id, instance }: Manifest,
): void {
  if (
    disks.length !== instance.disks.length ||
    instance.disks.some(({ size }, at) => size > disks[at]!.spec.size)
  )
    throw new Error(
      `the standby's disks do not have the number and the sizes of those in recovery point ${id}`,
    );
}

export const loadPoint: Actions['replica.load'] = async (world, args, ctx) => {
  const series = await openPoints(world, needStandby(world.state, args.instance), ctx);
  const manifest = await needPoint(series, args.instance, args.id);
  const from = args.from === null ? null : await readPoint(series, args.instance, args.from);
  const had = from === null || typeof from === 'string' ? [] : disksOf(from);
  const instance = instanceOf(world, args.instance);
  needFittingDisks(placedDisks(world, instance), manifest);
  await claimDisks(world, instance, ctx.signal);
  needStandby(world.state, args.instance);
  const loads = disksOf(manifest).map((disk, index) => ({
    ...disk,
    index,
    is_new: false,
    first: presentLayers(had[index], disk),
  }));
  try {
    await writeDisks(world, series, instance, loads);
  } catch (error) {
    // Verify the recovery point. If one of its files is damaged, that is recorded, and the next transfer does
    // not build on the file.
    const backup = { target: series.target.name, name: series.folder, id: args.id, record: false };
    if (!ctx.signal.aborted) await verifyBackup(world, backup, ctx).catch(() => undefined);
    throw error;
  }
  return null;
};
