/**
 * Gives a default pool its marker once this node sees the recorded disks in it. Until then the pool works
 * without one, because nothing tells its storage from an empty mount point.
 */

import { levelHasCommand } from '../../../config/commands.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { cluster_key } from '../../../config/keys.ts';
import type { Disk } from '../../../config/model.ts';
import { markerOf, needsMarker } from '../../../config/storage/markers.ts';
import { disksOnNode, nodePools } from '../../../config/storage/node-pools.ts';
import { nodesUsing } from '../../../config/storage/pool-contents.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import { type Pool, poolOnNode } from '../../../config/storage/pools.ts';
import { within } from '../../../runtime/within.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { driverOfKind } from '../../base/host/pool-guard.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

type Host = Pick<ActionWorld, 'env' | 'state' | 'drivers' | 'measures' | 'node_uuid'>;
type Deps = Host & Pick<ActionWorld, 'propose'> & { isCurrent(): boolean };

const check_interval_ms = 10_000;
const removal_wait_ms = 5_000;
/** Only this many disks are looked for. They are the oldest, because a new one may be on a mount point. */
const max_disks = 20;

const hasMarkers = ({ state }: Host): boolean =>
  levelHasCommand(state.get('cluster', cluster_key)?.feature_level ?? 1, 'pool-marked');

/** Ceph has no mounts, and a marker would be lost whenever the default namespace or user changes. */
const defaultPools = ({ state, node_uuid }: Host): readonly Pool[] =>
  nodePools(state, node_uuid).filter(({ origin, kind }) => origin === 'default' && kind !== 'ceph');

function expectedDisks({ state, node_uuid }: Host, pool: Pool): readonly Disk[] {
  const isExpected = (disk: Disk): boolean =>
    poolOnNode(state, disk, node_uuid)?.name === pool.name &&
    !state.get('instances', disk.instance)?.forthcoming;
  const groupOf = (node = ''): string | undefined => state.get('nodes', node)?.group;
  const own = disksOnNode(state, node_uuid).filter(isExpected);
  const all =
    own.length > 0 && pool_kinds[pool.kind].shared
      ? state
          .list('disks')
          .filter((disk) => isExpected(disk) && groupOf(nodesUsing(state, disk)[0]) === groupOf(node_uuid))
      : own;
  return all.sort((a, b) => a.ctime - b.ctime).slice(0, max_disks);
}

export async function markIfSeen(deps: Host & Pick<Deps, 'propose'>, pool: Pool): Promise<void> {
  const { env, drivers, node_uuid } = deps;
  const { name, kind, location } = pool;
  const markers = driverOfKind(drivers.storage, kind).markers!;
  const disks = expectedDisks(deps, pool);
  if (disks.length > 0) {
    for (const disk of disks)
      if (!(await storageOf(drivers, disk.dev_type).info(volumeSpec(disk, '', 0))).exists) return;
    await markers.add(location, markerOf(pool));
  } else if (!pool_kinds[kind].shared || !(await markers.read(location)).includes(markerOf(pool))) return;
  await deps.propose({ type: 'pool-marked', time: env.wall_s(), node: node_uuid, name, location });
  env.log('info', 'the storage pool now needs its marker', { pool: name, location });
}

/** Removes the marker files after a downgrade, because release 0.2.0 would report them as orphans. */
export async function removeUnusedMarkers(host: Host): Promise<void> {
  if (hasMarkers(host) || host.measures.storage === undefined) return;
  const removals = defaultPools(host)
    .filter(({ kind }) => pool_kinds[kind].is_directory)
    .map(async (pool) => {
      const markers = driverOfKind(host.drivers.storage, pool.kind).markers!;
      if ((await markers.read(pool.location)).includes(markerOf(pool)) && !hasMarkers(host))
        await markers.remove(pool.location, markerOf(pool));
    });
  // A marker that stays causes only a warning, so storage that fails must not stop the downgrade.
  await within(host.env.after, Promise.allSettled(removals), removal_wait_ms, 'the markers').catch(
    () => null,
  );
}

/** Returns a function to call whenever this node has renewed its lease. It works in the background. */
export function createDefaultMarking(deps: Deps): () => void {
  const { env, state, node_uuid } = deps;
  const running = new Set<string>();
  let next_ms = 0;
  return () => {
    if (
      deps.measures.storage === undefined ||
      env.now_ms() < next_ms ||
      !hasMarkers(deps) ||
      !deps.isCurrent()
    )
      return;
    next_ms = env.now_ms() + check_interval_ms;
    for (const pool of defaultPools(deps)) {
      if (running.has(pool.name) || needsMarker(state, pool, node_uuid)) continue;
      running.add(pool.name);
      // The monitoring of the pool reports storage that fails. The cause may also be a downgrade meanwhile.
      void markIfSeen(deps, pool)
        .catch(() => removeUnusedMarkers(deps))
        .finally(() => running.delete(pool.name));
    }
  };
}
