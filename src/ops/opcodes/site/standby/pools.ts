/**
 * Chooses the storage pools for the new disks of a standby. A pool that cannot be used here never stops the
 * replication, because the other site may move its disks at any time.
 */
import type { StateView } from '../../../../config/api.ts';
import { isReplicated } from '../../../../config/disk-templates.ts';
import type { Instance } from '../../../../config/model.ts';
import { kindServes } from '../../../../config/storage/pool-kinds.ts';
import { configuredPools, isOnNode } from '../../../../config/storage/pools.ts';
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
 * @param chosen_nodes The nodes of the standby, if they are already decided.
 */
export function standbyPools(
  state: StateView,
  site: string,
  saved: InstanceBackup,
  template: string,
  chosen_nodes?: readonly string[],
): readonly (string | undefined)[] {
  const cluster = clusterOf(state);
  const needed = chosen_nodes?.length ?? (isReplicated(template) ? 2 : 1);
  let nodes =
    chosen_nodes ?? state.list('nodes').flatMap((node) => (whyUnusable(node).length === 0 ? node.uuid : []));
  return wantedPools(state, site, saved).map((name) => {
    const pool = configuredPools(cluster).find((each) => each.name === name);
    if (pool === undefined || !kindServes(pool.kind, template)) return undefined;
    const common = nodes.filter((node) => isOnNode(pool, node));
    if (common.length < needed) return undefined;
    nodes = common;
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
