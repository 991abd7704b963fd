/** The node actions that check and mark the storage of a pool. */

import { markerOf } from '../../../config/storage/markers.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { Pool } from '../../../config/storage/pools.ts';
import { thinPoolProblem } from '../../../drivers/storage/lvm/layout.ts';
import type { PoolMarkers } from '../../../drivers/storage/types.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { driverOfKind } from '../../base/host/pool-guard.ts';
import type { Actions, ActionWorld } from '../../base/steps/types.ts';
import { volumeManagerOf } from '../guests/pools.ts';
import { overlapOfPool, overlapWithPools } from './overlap.ts';

const markersOf = ({ drivers }: ActionWorld, { kind }: Pool): PoolMarkers =>
  driverOfKind(drivers.storage, kind).markers!;

async function problemOf(world: ActionWorld, pool: Pool, markers: readonly string[]): Promise<string | null> {
  const { name, kind, location } = pool;
  const other = clusterOf(world.state).storage_pools?.find(
    ({ uuid }) => uuid !== pool.uuid && markers.includes(uuid),
  );
  if (other)
    return `${location} has the marker of storage pool ${other.name}, so it is the storage of that pool`;
  if (pool.origin !== 'named') return null;
  if (pool_kinds[kind].is_directory) return await overlapOfPool(world, pool);
  if (kind === 'thin') {
    const [group_name, thin_pool = ''] = location.split('/');
    const group = (await volumeManagerOf(world)?.read())?.groups.find((each) => each.name === group_name);
    return (group && thinPoolProblem(group, thin_pool)) ?? null;
  }
  if (kind !== 'ceph' || name === location) return null;
  const is_taken = await markersOf(world, pool)
    .read(name)
    .then(
      () => true,
      () => false,
    );
  return is_taken
    ? `pool=${name} would be ambiguous, because Ceph has a pool of that name; choose another name`
    : null;
}

export const checkPool: Actions['pool.check'] = async (world, { pool }) => {
  try {
    const markers = await markersOf(world, pool).read(pool.location);
    return { problem: await problemOf(world, pool, markers), marked: markers.includes(markerOf(pool)) };
  } catch (error) {
    return { problem: (error as Error).message, marked: false };
  }
};

export const checkOverlap: Actions['pool.overlap'] = async (world, { directories }) => {
  const problems = await Promise.all(directories.map((directory) => overlapWithPools(world, directory)));
  return { problem: problems.find((problem) => problem !== null) ?? null };
};

export const markPool: Actions['pool.mark'] = async (world, { pool }) => {
  await markersOf(world, pool).add(pool.location, markerOf(pool));
  return null;
};

export const unmarkPool: Actions['pool.unmark'] = async (world, { pool }) => {
  if (pool.origin !== 'named' || clusterOf(world.state).storage_pools?.some(({ uuid }) => uuid === pool.uuid))
    return null;
  // A marker that stays does no harm, because no other pool gets the same UUID.
  await markersOf(world, pool)
    .remove(pool.location, markerOf(pool))
    .catch((error: Error) =>
      world.env.log('info', 'cannot remove the marker of a storage pool', {
        pool: pool.name,
        error: error.message,
      }),
    );
  return null;
};
