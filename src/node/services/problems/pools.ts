/** Lists the storage pools of a cluster for the health checks. A shared pool is listed only once. Pure. */

import { poolOf } from '../../../config/disk-templates.ts';
import type { Node } from '../../../config/model.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { DiskSpace, LiveNode, SharedPoolSpace } from '../../../ops/types.ts';
import { type Facts, reportOf } from './facts.ts';

export interface Pool {
  readonly kind: 'directory' | 'volume-group' | 'thin-pool' | 'shared';
  /** Null for a pool that all nodes share. */
  readonly node: Node | null;
  readonly label: string;
  readonly total_mib: number;
  readonly free_mib: number;
  /** The name of a pool other than the default ones. */
  readonly name?: string;
  /** Pools with the same value are on one file system. */
  readonly space_id?: string;
  /** Pools of one file system with the same value are under the same quota. */
  readonly quota_id?: string;
  /** A thin pool usually takes its whole volume group, which is then full by design. */
  readonly has_thin_pool?: boolean;
}

/** Returns the pools of a node that reports them by name, except for the default shared ones. */
function reportedPools(
  { state }: Facts,
  node: Node,
  spaces: NonNullable<LiveNode['pools']>,
): readonly Pool[] {
  const pools = nodePools(state, node.uuid);
  return pools.flatMap(({ name, kind, origin, location }): Pool[] => {
    const { shared, label, is_directory } = pool_kinds[kind];
    const space = spaces[name];
    if (!space?.total_disk_mib || (shared && origin === 'default')) return [];
    const thin_mib = pools
      .filter((each) => kind === 'vg' && each.location.startsWith(`${location}/`))
      .reduce((sum, each) => sum + (spaces[each.name]?.total_disk_mib ?? 0), 0);
    const usual = is_directory ? `${label} ${location}` : label;
    return [
      {
        kind: shared ? 'shared' : is_directory ? 'directory' : kind === 'thin' ? 'thin-pool' : 'volume-group',
        node: shared ? null : node,
        label: shared ? sharedLabel(location) : origin === 'default' ? usual : `storage pool ${name}`,
        total_mib: space.total_disk_mib - thin_mib,
        free_mib: space.free_disk_mib,
        has_thin_pool: thin_mib > 0,
        ...(origin !== 'default' && { name }),
        ...(space.space_id && { space_id: `${node.uuid} ${space.space_id}` }),
        ...(space.quota && { quota_id: space.quota.id }),
      },
    ];
  });
}

const sharedLabel = (location: string): string => `shared storage ${location}`;

export function poolsOfNode(facts: Facts, node: Node): readonly Pool[] {
  const report = reportOf(facts, node);
  if (report === undefined || !node.vm_capable) return [];
  if (report.pools) return reportedPools(facts, node, report.pools);
  const pool = (kind: Pool['kind'], label: string, space: DiskSpace): Pool => ({
    kind,
    node,
    label,
    total_mib: space.total_disk_mib,
    free_mib: space.free_disk_mib,
  });
  const { enabled_disk_templates, file_storage_dir } = facts.cluster;
  const uses_directory = enabled_disk_templates.some((name) => poolOf(name)?.setting === 'file_storage_dir');
  const group = report.volume_group;
  return [
    ...(uses_directory ? [pool('directory', `directory ${file_storage_dir}`, report)] : []),
    // A volume group with a thin pool is left out. The pool usually takes the whole group, which is then full
    // by design.
    ...(group?.thin_pool ? [pool('thin-pool', 'thin pool', group.thin_pool)] : []),
    ...(group && !group.thin_pool ? [pool('volume-group', 'volume group', group)] : []),
  ];
}

function sharedPools(facts: Facts): readonly Pool[] {
  const reported = facts.state
    .list('nodes')
    .flatMap((node) => Object.values(reportOf(facts, node)?.shared_pools ?? {}));
  const spaces: readonly SharedPoolSpace[] = [
    ...reported,
    ...(facts.shared_directory ? [facts.shared_directory] : []),
  ];
  const share_id = facts.state
    .list('nodes')
    .flatMap((node) => {
      const space_id = reportOf(facts, node)?.pools?.['default-shared-dir']?.space_id;
      return space_id ? `${node.uuid} ${space_id}` : [];
    })
    .at(-1);
  const by_location = new Map(
    spaces.filter(({ total_mib }) => total_mib > 0).map((one) => [one.location, one]),
  );
  return [...by_location.values()].map(({ location, total_mib, free_mib }) => ({
    kind: 'shared',
    node: null,
    label: sharedLabel(location),
    ...(location === facts.shared_directory?.location && share_id && { space_id: share_id }),
    total_mib,
    free_mib,
  }));
}

/** Pools that cannot be measured are left out. */
export function poolsOf(facts: Facts): readonly Pool[] {
  const all = [
    ...facts.state.list('nodes').flatMap((node) => poolsOfNode(facts, node)),
    ...sharedPools(facts),
  ];
  return [
    ...new Map(all.filter(({ total_mib }) => total_mib > 0).map((pool) => [fullPoolId(pool), pool])).values(),
  ];
}

/**
 * Keeps one pool of each file system, so that the sizes can be added up. If all pools of a file system have
 * quotas, it keeps one for each quota.
 */
export function withDistinctSpace(pools: readonly Pool[]): readonly Pool[] {
  return [...Map.groupBy(pools, (pool) => pool.space_id ?? pool).values()].flatMap((together) => {
    const by_quota = new Map(together.map((pool) => [pool.quota_id, pool]));
    return by_quota.get(undefined) ?? [...by_quota.values()];
  });
}

export const fullPoolId = ({ node, kind, label, name }: Pool): string =>
  `pool-nearly-full/${node ? `${node.name}/${name ? `pool/${name}` : kind}` : label}`;
