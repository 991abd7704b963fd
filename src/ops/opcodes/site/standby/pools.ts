/**
 * Chooses the storage pools for the new disks of a standby. A pool that cannot be used here never stops the
 * replication, because the other site may move its disks at any time.
 */
import type { StateView } from '../../../../config/api.ts';
import { isReplicated } from '../../../../config/disk-templates.ts';
import type { Disk, Instance } from '../../../../config/model.ts';
import { kindServes, pool_kinds } from '../../../../config/storage/pool-kinds.ts';
import { configuredPools, isOnNode, poolOfDisk } from '../../../../config/storage/pools.ts';
import { shorten } from '../../../params.ts';
import { whyUnusable } from '../../../planning/pick-node.ts';
import type { InstanceBackup } from '../../../verbs/export-verbs.ts';
import { clusterOf } from '../../common/lookup.ts';
import { chosenPool } from '../../disk/copied-pool.ts';
import { notes } from './differences.ts';

function wantedPools(state: StateView, site: string, saved: InstanceBackup): readonly (string | undefined)[] {
  const choice = { pool_map: state.get('sites', site)?.pools };
  return saved.disks.map(
    (disk) => chosenPool(state, { ...disk, dev_type: saved.disk_template }, choice) ?? disk.pool,
  );
}

/**
 * Returns the pool for each disk of a recovery point, or undefined for a disk that has no usable one.
 * @param place The nodes of the standby and its first disk, as far as they are already decided.
 */
export function standbyPools(
  state: StateView,
  site: string,
  saved: InstanceBackup,
  template: string,
  place: { readonly nodes?: readonly string[]; readonly first?: Disk | undefined } = {},
): readonly (string | undefined)[] {
  const cluster = clusterOf(state);
  const needed = place.nodes?.length ?? (isReplicated(template) ? 2 : 1);
  let nodes =
    place.nodes ?? state.list('nodes').flatMap((node) => (whyUnusable(node).length === 0 ? node.uuid : []));
  let kind = place.first && poolOfDisk(cluster, place.first)?.kind;
  return wantedPools(state, site, saved).map((name) => {
    const pool = configuredPools(cluster).find((each) => each.name === name);
    if (pool === undefined || !kindServes(pool.kind, template)) return undefined;
    // All disks need the same nodes, and must be either files or logical volumes.
    const common = nodes.filter((node) => isOnNode(pool, node));
    if (common.length < needed || pool_kinds[kind ?? pool.kind].serves !== pool_kinds[pool.kind].serves)
      return undefined;
    nodes = common;
    kind = pool.kind;
    return name;
  });
}

export function poolWarnings(
  state: StateView,
  site: string,
  saved: InstanceBackup,
  { disk_template }: Instance,
): readonly string[] {
  const usable = configuredPools(clusterOf(state)).filter(({ kind }) => kindServes(kind, disk_template));
  const missing = wantedPools(state, site, saved).find(
    (name) => name && !usable.some((pool) => pool.name === name),
  );
  if (missing === undefined) return [];
  return [`${notes.other_pool} ${shorten(missing)}; map it with skein site modify --pool-map THEIRS=OURS`];
}
