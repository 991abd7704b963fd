/**
 * When an instance that ran in this cluster has moved to the paired cluster (the other site), its disks here
 * become the copy that receives the replication. This file saves those disks as a recovery point, a backup
 * that later transfers build on, so that the other site has to send only the differences.
 */

import type { Actions } from '../../../base/steps/types.ts';
import { type Manifest, newBackupId, ownBytes } from '../../backups/manifest.ts';
import { joinChains } from './increment.ts';
import { needStandby, openPoints, readBase } from './point-store.ts';
import { publishPoint } from './publish-point.ts';
import { hasBadChecksums, savePoint } from './save-point.ts';

export const seedPoint: Actions['replica.seed'] = async (world, { instance }, ctx) => {
  const { state, env } = world;
  const replica = needStandby(state, instance);
  const series = await openPoints(world, replica, ctx);
  const saveOn = async (base: Manifest | null): Promise<Manifest> =>
    joinChains(
      base,
      await savePoint(world, series, { instance, base, id: newBackupId(env.wall_s(), env.uuid()) }),
    );
  const manifest = await saveOn(await readBase(series, replica)).catch((error: Error) =>
    hasBadChecksums(error) ? saveOn(null) : Promise.reject(error),
  );
  if (manifest.consistency !== 'stopped')
    throw new Error(`the guest of ${manifest.instance.name} is still running`);
  needStandby(state, instance);
  await publishPoint(world, series, manifest);
  return {
    id: manifest.id,
    time: manifest.time,
    size_bytes: ownBytes(manifest),
    ...(manifest.doubt && { doubt: manifest.doubt }),
  };
};
