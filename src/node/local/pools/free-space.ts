/** The node action that measures the places through which the disks of an import pass. */

import { dirname } from 'node:path';
import { kept_free_bytes } from '../../../drivers/image/save.ts';
import { fileSystemId } from '../../../drivers/storage/file-system-id.ts';
import type { DirectoryQuota } from '../../../drivers/storage/types.ts';
import type { FreeSpace } from '../../../ops/verbs/pool-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { imageDriver } from '../images/images.ts';
import { measurePool } from './measure-pool.ts';

/** Places with the same value have the same free space. */
const limitId = (space_id: string, quota: DirectoryQuota | undefined): string =>
  fileSystemId(quota ? `${space_id} ${quota.id}` : space_id);

async function catalogSpace({ drivers, measures }: ActionWorld): Promise<FreeSpace> {
  const { directory } = imageDriver(drivers);
  const own = await measures.disk(directory);
  // The directory is created with the first image.
  const measured = own.total > 0 ? directory : dirname(directory);
  const { total, free } = own.total > 0 ? own : await measures.disk(measured);
  const place = await measures.storage?.locate(directory);
  const quota = await measures.storage?.quotaOf?.(measured);
  return {
    location: directory,
    total_mib: total,
    free_mib: free,
    reserve_mib: kept_free_bytes / bytes_per_mib,
    ...(place && { file_system: limitId(place.space_id, quota) }),
  };
}

export const measureSpace: Actions['space.measure'] = async (world, { pool }) => {
  if (pool === null) return catalogSpace(world);
  const { location, total_mib, free_mib, problem, space_id, quota } = await measurePool(world, pool, false);
  return {
    location,
    total_mib,
    free_mib,
    ...(problem && { problem }),
    ...(space_id && { file_system: limitId(space_id, quota) }),
  };
};
