/** The node action that measures the places through which the disks of an import pass. */

import { dirname } from 'node:path';
import { kept_free_bytes } from '../../../drivers/image/save.ts';
import { fileSystemId } from '../../../drivers/storage/file-system-id.ts';
import type { FreeSpace } from '../../../ops/verbs/pool-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { imageDriver } from '../images/images.ts';
import { measurePool } from './measure-pool.ts';

async function catalogSpace({ drivers, measures }: ActionWorld): Promise<FreeSpace> {
  const { directory } = imageDriver(drivers);
  const own = await measures.disk(directory);
  // The directory is created with the first image.
  const { total, free } = own.total > 0 ? own : await measures.disk(dirname(directory));
  const place = await measures.storage?.locate(directory);
  return {
    location: directory,
    total_mib: total,
    free_mib: free,
    reserve_mib: kept_free_bytes / bytes_per_mib,
    ...(place && { file_system: fileSystemId(place.space_id) }),
  };
}

export const measureSpace: Actions['space.measure'] = async (world, { pool }) => {
  if (pool === null) return catalogSpace(world);
  const { location, total_mib, free_mib, problem, space_id } = await measurePool(world, pool, false);
  return {
    location,
    total_mib,
    free_mib,
    ...(problem && { problem }),
    ...(space_id && { file_system: fileSystemId(space_id) }),
  };
};
