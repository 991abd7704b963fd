/** Measures one storage pool of this node. */

import { markerOf, missingMarkerText, needsMarker } from '../../../config/storage/markers.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { Pool } from '../../../config/storage/pools.ts';
import { isHanging } from '../../../drivers/storage/storage-files.ts';
import type { DirectoryQuota, PoolUsage } from '../../../drivers/storage/types.ts';
import { driverOfKind } from '../../base/host/pool-guard.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

export type PoolHost = Pick<ActionWorld, 'state' | 'drivers' | 'measures' | 'node_uuid'>;

export type Measured = Omit<PoolUsage, 'pool'> & {
  readonly space_id?: string;
  readonly quota?: DirectoryQuota;
  /** Set for a directory that cannot be read, which the regular test writes report too. */
  readonly unreadable?: true;
};

async function measure(
  { state, drivers, measures, node_uuid }: PoolHost,
  pool: Pool,
  cached: boolean,
): Promise<Measured> {
  const { kind, location } = pool;
  const driver = driverOfKind(drivers.storage, kind);
  if (
    needsMarker(state, pool, node_uuid) &&
    !(await driver.markers!.read(location, cached)).includes(markerOf(pool))
  )
    return {
      location,
      total_mib: 0,
      free_mib: 0,
      problem: missingMarkerText(pool, state.get('nodes', node_uuid)?.name ?? node_uuid),
    };
  const place = pool_kinds[kind].is_directory && (await measures.storage?.locate(location));
  const [usage] = await driver.pools(location);
  if (!place || usage!.total_mib === 0) return usage!;
  const quota = await measures.storage?.quotaOf?.(location);
  return { ...usage!, space_id: place.space_id, ...(quota && { quota }) };
}

/**
 * A pool without its marker has no space, because that would be the space of other storage. Never rejects.
 */
export function measurePool(host: PoolHost, pool: Pool, cached = true): Promise<Measured> {
  const { kind, location } = pool;
  return measure(host, pool, cached).catch((error: Error) => {
    const unreadable = pool_kinds[kind].is_directory;
    // The error of a hang has its duration, which would make each report differ.
    const problem =
      unreadable && isHanging(error)
        ? `${location} does not answer: check its file server or disk`
        : error.message;
    return { location, total_mib: 0, free_mib: 0, problem, ...(unreadable && { unreadable }) };
  });
}
