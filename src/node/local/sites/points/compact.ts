/**
 * Shortens the chains of incremental files of the newest recovery point, which is a backup received from a
 * paired cluster. It uses the data on the disks of the standby, the stopped instance to which that point was
 * written, so that a full copy never has to be sent between the clusters again. The point keeps its ID,
 * because the sender's dirty bitmaps are named after it.
 */

import type { StateView } from '../../../../config/api.ts';
import type { DiskSource, HashedFile, Layer } from '../../../../drivers/backup-store/types.ts';
import type { PointRef } from '../../../../ops/verbs/replica-verbs.ts';
import { type Actions, type ActionWorld, instanceOf } from '../../../base/steps/types.ts';
import { diskFileName, disksOf, newBackupId } from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { storeDriver } from '../../backups/stores.ts';
import { withCapture } from '../../disks/capture.ts';
import { needFittingDisks } from './load.ts';
import { needPoint, needStandby, openPoints } from './point-store.ts';
import { publishPoint } from './publish-point.ts';

const checksumsOf = (chain: readonly Layer[]): readonly HashedFile[] =>
  chain.map(({ checksums }) => checksums!);

export function needApplied(state: StateView, { instance, id }: PointRef): void {
  if (needStandby(state, instance).applied !== id)
    throw new Error(`the standby's disks no longer have recovery point ${id}`);
}

/** Returns the shortened chain of one disk, or null if its data would differ from that of the old chain. */
async function compactDisk(
  world: ActionWorld,
  series: OpenSeries,
  disk: DiskSource,
  given: readonly Layer[],
  name: string,
): Promise<Layer[] | null> {
  if (given.length <= 2) return [...given];
  const driver = storeDriver(world.drivers);
  const task = series.task('merging recovery points');
  const digestOf = (layers: readonly Layer[]) =>
    driver.digest(series, checksumsOf(layers), disk.size_bytes, task);
  const digest = await digestOf(given).catch(() => null);
  const chain =
    digest === null ? await driver.completeChecksums(series, given, disk.size_bytes, name, task) : given;
  if (typeof chain === 'string') throw new Error(chain);
  const [full, ...later] = chain as [Layer, ...Layer[]];
  // Keep the full file and merge only the later ones, unless the second file, which is the result of the
  // previous compaction, has grown to half the size of the full file.
  const keeps_full = later[0]!.size_bytes < full.size_bytes / 2;
  const changes = { backing: full.name, checksums: checksumsOf(later), merge: true };
  const layer = await driver.save(keeps_full ? { ...disk, changes } : disk, series, name, task);
  const shorter = keeps_full ? [full, layer] : [layer];
  return (await digestOf(shorter)) === (digest ?? (await digestOf(chain))) ? shorter : null;
}

export const compactPoint: Actions['replica.compact'] = async (world, args, ctx) => {
  const { state, env } = world;
  needApplied(state, args);
  const series = await openPoints(world, needStandby(state, args.instance), ctx);
  const manifest = await needPoint(series, args.instance, args.id);
  const files_id = newBackupId(env.wall_s(), env.uuid());
  const chains = await withCapture(
    world,
    instanceOf(world, args.instance),
    { signal: ctx.signal },
    async ({ disks }) => {
      needFittingDisks(disks, manifest);
      const all: (Layer[] | null)[] = [];
      for (const [at, { chain, size_bytes }] of disksOf(manifest).entries())
        all.push(
          await compactDisk(
            world,
            series,
            { access: disks[at]!.source, size_bytes },
            chain,
            diskFileName(files_id, at),
          ),
        );
      return all;
    },
  );
  if (!chains.every((chain) => chain !== null)) return { intact: false };
  needApplied(state, args);
  const full_reason = chains.every(({ length }) => length === 1)
    ? 'the earlier recovery points were merged into it'
    : null;
  await publishPoint(world, series, { ...manifest, full_reason, chains });
  return { intact: true };
};
