/**
 * Compares this node's replica of a standby's disk with the checksums of the recovery point that was written
 * to it. A standby is the stopped copy of an instance of a paired cluster, and a recovery point is a backup
 * received from there. This code never writes to the disk.
 */

import { usesDrbd } from '../../../../config/disk-templates.ts';
import type { Layer } from '../../../../drivers/backup-store/types.ts';
import type { DiskAccess } from '../../../../drivers/storage/types.ts';
import type { DiskPart, PointRef } from '../../../../ops/verbs/replica-verbs.ts';
import { bytes_per_mib } from '../../../../text/quantities.ts';
import { storageOf } from '../../../base/host/drivers.ts';
import { type ActionContext, type Actions, type ActionWorld, instanceOf } from '../../../base/steps/types.ts';
import { diskFileName, disksOf, type Manifest, newBackupId } from '../../backups/manifest.ts';
import { verifyBackup } from '../../backups/restore.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { storeDriver } from '../../backups/stores.ts';
import { placedDisks } from '../../disks/disk-clients.ts';
import { withActiveDisks } from '../../guests/disk-activation.ts';
import { needApplied } from './compact.ts';
import { needFittingDisks } from './load.ts';
import { needPoint, needStandby, openPoints } from './point-store.ts';
import { publishPoint } from './publish-point.ts';
import { hasBadChecksums } from './save-point.ts';

async function withReplica<T>(
  world: ActionWorld,
  args: PointRef & DiskPart,
  use: (access: DiskAccess) => Promise<T>,
): Promise<T> {
  const instance = instanceOf(world, args.instance);
  const placed = placedDisks(world, instance)[args.disk]!;
  const storage = storageOf(world.drivers, placed.template);
  const read = async (): Promise<T> => use(await storage.activate(placed.spec, 'exclusive'));
  if (instance.owner.node === world.node_uuid) return withActiveDisks(world, [placed], read);
  // The device of a DRBD secondary cannot be opened, so its data volume is read.
  return usesDrbd(placed.template)
    ? use({ kind: 'block', path: (await storage.info(placed.spec)).path })
    : read();
}

/** Computes damaged checksum files again from the point's data. */
async function renewChecksums(
  world: ActionWorld,
  series: OpenSeries,
  manifest: Manifest,
  disk: number,
  ctx: ActionContext,
): Promise<readonly Layer[]> {
  const { chain, size_bytes } = disksOf(manifest)[disk]!;
  const name = diskFileName(newBackupId(world.env.wall_s(), world.env.uuid()), disk);
  const task = series.task(`computing the checksums of disk ${disk}`);
  const renewed = await storeDriver(world.drivers).completeChecksums(series, chain, size_bytes, name, task);
  if (typeof renewed === 'string') {
    // This records the damage, so that the next transfer does not build on the point.
    await verifyBackup(
      world,
      { target: series.target.name, name: series.folder, id: manifest.id, record: false },
      ctx,
    );
    throw new Error(renewed);
  }
  await publishPoint(world, series, { ...manifest, chains: manifest.chains.with(disk, [...renewed]) });
  return renewed;
}

export const verifyReplica: Actions['replica.verify'] = async (world, args, ctx) => {
  const { instance, id, disk, offset_mib, length_mib } = args;
  needApplied(world.state, args);
  const series = await openPoints(world, needStandby(world.state, instance), ctx);
  const manifest = await needPoint(series, instance, id);
  needFittingDisks(placedDisks(world, instanceOf(world, instance)), manifest);
  const part = { offset: offset_mib * bytes_per_mib, length: length_mib * bytes_per_mib };
  const task = series.task(`comparing disk ${disk} with its checksums`);
  const compare = (chain: readonly Layer[]): Promise<number> =>
    withReplica(world, args, (access) =>
      storeDriver(world.drivers).differences(series, chain, access, part, task),
    );
  const differing_bytes = await compare(manifest.chains[disk]!).catch((error: Error) =>
    hasBadChecksums(error)
      ? renewChecksums(world, series, manifest, disk, ctx).then(compare)
      : Promise.reject(error),
  );
  return { differing_bytes };
};
