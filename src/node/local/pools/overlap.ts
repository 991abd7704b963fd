/** Finds directories that overlap on this host through symbolic links or bind mounts. */

import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import {
  overlapText,
  pathsOverlap,
  placeOfPool,
  reservedPlaces,
  type UsedPlace,
} from '../../../config/storage/pool-places.ts';
import { isOnNode, type Pool } from '../../../config/storage/pools.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { within } from '../../../runtime/within.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/** Another directory that takes longer is left out, so that its failure does not prevent its replacement. */
const patience_ms = 5_000;

async function overlapWith(
  { env, measures }: ActionWorld,
  directory: string,
  places: readonly UsedPlace[],
): Promise<string | null> {
  const others = places.filter(({ kind }) => pool_kinds[kind].is_directory);
  if (others.length === 0 || measures.storage === undefined) return null;
  const { locate } = measures.storage;
  const own = await locate(directory);
  const found = await Promise.all(
    others.map(({ location }) =>
      within(env.after, locate(location), patience_ms, location).catch(() => null),
    ),
  );
  const at = found.findIndex(
    (other) =>
      other !== null && (pathsOverlap(own.path, other.path) || pathsOverlap(own.origin, other.origin)),
  );
  return at < 0 ? null : overlapText(directory, others[at]!);
}

function namedPlaces({ state, node_uuid }: ActionWorld, except?: string): readonly UsedPlace[] {
  return (clusterOf(state).storage_pools ?? [])
    .filter((pool) => pool.name !== except && isOnNode(pool, node_uuid))
    .map(placeOfPool);
}

/** Returns an error message if a directory that is to get another use overlaps a named pool. */
export function overlapWithPools(world: ActionWorld, directory: string): Promise<string | null> {
  return overlapWith(world, directory, namedPlaces(world));
}

/** Returns an error message if the directory of a named pool overlaps anything else that Skein uses. */
export function overlapOfPool(world: ActionWorld, pool: Pool): Promise<string | null> {
  const { state, node_uuid, state_dirs = [] } = world;
  const targets = state.list('backup_targets').filter(({ node }) => node === null || node === node_uuid);
  return overlapWith(world, pool.location, [
    ...namedPlaces(world, pool.name),
    ...reservedPlaces(clusterOf(state), targets),
    ...state_dirs.map((location): UsedPlace => ({ kind: 'dir', location, user: "Skein's own files" })),
  ]);
}
