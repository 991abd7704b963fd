/**
 * Combines the configuration with a node's report into what is known about each storage pool on that node.
 * The report's fields of releases up to 0.2.0 stand in for the pools that it does not list by name.
 */

import type { StateView } from '../../config/api.ts';
import { poolOf, templateOf, templatesWhere } from '../../config/disk-templates.ts';
import { type Kept, keep } from '../../config/memoize.ts';
import type { Cluster, NodeGroup, Params } from '../../config/model.ts';
import { pool_kind_names, pool_kinds } from '../../config/storage/pool-kinds.ts';
import { configuredPools, isOnNode } from '../../config/storage/pools.ts';
import type { OuterSpace } from '../../placement/model/cluster.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';
import type { LiveNode, PoolReport } from '../types.ts';
import { poolNameOf } from './pool-needs.ts';

export interface KnownPool {
  readonly name: string;
  /** The pool in messages, such as `storage pool fast`. */
  readonly label: string;
  readonly is_named: boolean;
  readonly is_shared: boolean;
  /** Pools of one node with the same value share their free space. */
  readonly space: string;
  /** If `space` is a quota, this is the space of its file system, from which the pool takes too. */
  readonly outer?: OuterSpace;
  /** Undefined if the node does not have the pool. */
  readonly report: PoolReport | undefined;
  /** Why the node cannot use the pool, worded to follow the node's name. */
  readonly unusable: string | undefined;
}

type ReleasedNames = Readonly<Record<'dir' | 'vg' | 'thin', string>>;

const released_names = new WeakMap<Cluster | NodeGroup, Kept<ReleasedNames>>();

/** Returns the names of the local pools that the released fields of a report describe. */
function releasedNames(cluster: Cluster, group: NodeGroup | undefined): ReleasedNames {
  const nameOf = (pool: string, params: Params): string => {
    const [dev_type] = templatesWhere((name) => templateOf(name).pool === pool);
    return poolNameOf(cluster, { dev_type: dev_type!, params }, group)!;
  };
  const kept = keep(released_names.get(group ?? cluster), [cluster], () => ({
    dir: nameOf('file-dir', { storage: 'file' }),
    vg: nameOf('volume-group', { 'thin-pool': '' }),
    thin: nameOf('volume-group', {}),
  }));
  released_names.set(group ?? cluster, kept);
  return kept.value;
}

/**
 * Returns the pools that the node has measured or does not have, by name. Nothing is known about the others.
 */
export function knownPools(
  cluster: Cluster,
  group: NodeGroup | undefined,
  node_uuid: string,
  live: LiveNode | undefined,
): ReadonlyMap<string, KnownPool> {
  const configured = configuredPools(cluster);
  const known = new Map<string, KnownPool>();
  function note(name: string, report: PoolReport | undefined, location?: string): void {
    const pool = configured.find((each) => each.name === name);
    // The name of an implied pool begins with its kind.
    const kind = pool?.kind ?? pool_kind_names.find((each) => name.startsWith(`${each}.`));
    const is_named = pool?.origin === 'named';
    const label = (!is_named && location) || `storage pool ${name}`;
    const problem = report?.disk_problem && `cannot use ${label}: ${report.disk_problem}`;
    const unusable = report === undefined ? `does not have ${label}` : problem;
    const is_shared = kind === undefined || pool_kinds[kind].shared;
    const space = report?.space_id || `pool ${name}`;
    const quota = report?.quota;
    known.set(name, {
      name,
      label,
      is_named,
      is_shared,
      space: quota ? `${space} ${quota.id}` : space,
      ...(quota && { outer: { space, free_mib: quota.file_system_free_mib } }),
      report,
      unusable,
    });
  }
  if (live !== undefined) {
    const { dir, vg, thin } = releasedNames(cluster, group);
    const { volume_group, shared_pools = {}, pools = {} } = live;
    note(dir, live);
    if (volume_group?.thin_pool) note(thin, { ...volume_group, ...volume_group.thin_pool });
    else if (volume_group?.disk_problem) note(thin, volume_group);
    if (volume_group) note(vg, volume_group);
    for (const [dev_type, { location, total_mib, free_mib, problem }] of Object.entries(shared_pools)) {
      const { parameter, label } = poolOf(dev_type)!;
      const name = poolNameOf(cluster, { dev_type, params: { [parameter!]: location } }, group)!;
      const space = { total_disk_mib: total_mib, free_disk_mib: free_mib };
      note(name, { ...space, ...(problem && { disk_problem: problem }) }, `${label} ${location}`);
    }
    for (const [name, report] of Object.entries(pools)) note(name, report);
  }
  for (const pool of configured) if (!isOnNode(pool, node_uuid)) note(pool.name, undefined);
  return known;
}

export function knownPoolsOn(
  state: StateView,
  node_uuid: string,
  live: LiveNode | undefined,
): ReadonlyMap<string, KnownPool> {
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  return knownPools(clusterOf(state), group, node_uuid, live);
}

/** Returns the names of the pools that a node reports as working. */
export function workingPools(live: LiveNode | undefined): readonly string[] {
  return Object.entries(live?.pools ?? {}).flatMap(([name, { disk_problem }]) => (disk_problem ? [] : name));
}
