/** Lists the storage pools of a cluster for the health checks. A shared pool is listed only once. Pure. */
import { poolOf } from '../../../config/disk-templates.ts';
import type { Node } from '../../../config/model.ts';
import type { DiskSpace, SharedPoolSpace } from '../../../ops/types.ts';
import { type Facts, reportOf } from './facts.ts';

export interface Pool {
  readonly kind: 'directory' | 'volume-group' | 'thin-pool' | 'shared';
  /** Null for a pool that all nodes share. */
  readonly node: Node | null;
  readonly label: string;
  readonly total_mib: number;
  readonly free_mib: number;
}

function poolsOfNode(facts: Facts, node: Node): readonly Pool[] {
  const report = reportOf(facts, node);
  if (report === undefined || !node.vm_capable) return [];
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
  const by_location = new Map(
    spaces.filter(({ total_mib }) => total_mib > 0).map((one) => [one.location, one]),
  );
  return [...by_location.values()].map(({ location, total_mib, free_mib }) => ({
    kind: 'shared',
    node: null,
    label: `shared storage ${location}`,
    total_mib,
    free_mib,
  }));
}

/** Pools that cannot be measured are left out. */
export function poolsOf(facts: Facts): readonly Pool[] {
  const local = facts.state.list('nodes').flatMap((node) => poolsOfNode(facts, node));
  return [...local.filter(({ total_mib }) => total_mib > 0), ...sharedPools(facts)];
}

export const fullPoolId = ({ node, kind, label }: Pool): string =>
  `pool-nearly-full/${node ? `${node.name}/${kind}` : label}`;
