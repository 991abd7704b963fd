/**
 * Reports the space in this node's storage pools. Most of it is taken from the report that the node last sent
 * to the leader with its heartbeat, so no command runs for it.
 */

import { storageDirsOf, volumeGroupOf } from '../../../config/cluster/storage-dirs.ts';
import { templateOf } from '../../../config/disk-templates.ts';
import { cluster_key } from '../../../config/keys.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { DiskSpace } from '../../../ops/types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { Member } from '../../base/member-types.ts';
import { spaceOfPool } from '../../local/guests/pools.ts';
import { guardCollector } from './collector.ts';
import type { PoolFigures } from './usage-types.ts';

/** A pool that cannot be read has the size 0, and is left out. */
function pool(type: string, name = '', total_mib = 0, free_mib = 0): readonly PoolFigures[] {
  if (total_mib === 0 || name === '') return [];
  return [{ type, name, total_bytes: total_mib * bytes_per_mib, free_bytes: free_mib * bytes_per_mib }];
}

/**
 * The returned function never waits for storage: it gives the last known space of a share, and starts the
 * next reading.
 */
export function watchPools(member: Member): () => readonly PoolFigures[] {
  const { env, state, lease, node_uuid } = member;
  let shares: readonly PoolFigures[] = [];
  const readShares = guardCollector(env, 'shared file storage', async () => {
    const usual = state.get('cluster', cluster_key)?.shared_file_storage_dir;
    const path = storageDirsOf(state, node_uuid).find(
      (each) => each.shared && each.needed && each.path === usual,
    )?.path;
    const space = path === undefined ? undefined : await spaceOfPool(member, path);
    shares = pool('shared-dir', path, space?.total_mib, space?.free_mib);
  });
  let read_at_ms = Number.NEGATIVE_INFINITY;
  const local = (type: string, name: string | undefined, space: DiskSpace | null | undefined) =>
    pool(type, name, space?.total_disk_mib, space?.free_disk_mib);

  return () => {
    if (env.now_ms() - read_at_ms > 10_000) {
      read_at_ms = env.now_ms();
      void readShares();
    }
    const report = lease.lastReport();
    const group = volumeGroupOf(state, node_uuid);
    const figures = [
      ...local('file-dir', state.get('cluster', cluster_key)?.file_storage_dir, report),
      ...local('volume-group', group, report?.volume_group),
      ...local('thin-pool', group, report?.volume_group?.thin_pool),
      ...shares,
      ...Object.entries(report?.shared_pools ?? {}).flatMap(([template, space]) =>
        pool(templateOf(template).pool ?? template, space.location, space.total_mib, space.free_mib),
      ),
      ...nodePools(state, node_uuid).flatMap(({ name, kind, origin, location }) =>
        origin === 'default'
          ? []
          : local(kind === 'thin' ? 'thin-pool' : pool_kinds[kind].serves, location, report?.pools?.[name]),
      ),
    ];
    // The Ceph pool of a node group is in two parts of the report.
    return [...new Map(figures.map((each) => [`${each.type} ${each.name}`, each])).values()];
  };
}
