/**
 * Ganeti's OP_NODE_QUERY_STORAGE: the storage directories, volume groups or physical volumes of nodes, with
 * their free space.
 */

import { ganeti_storage_types, poolLocation, poolOf, storage_pools } from '../../../config/disk-templates.ts';
import type { Cluster } from '../../../config/model.ts';
import { pool_kinds } from '../../../config/storage/pool-kinds.ts';
import type { LvmReport } from '../../../drivers/storage/lvm/types.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, nullable, oneOf, optional, parser } from '../../params.ts';
import { readsListed } from '../../rights.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf } from '../common/lookup.ts';
import { nodesToAsk, readFields, rowsOfNodes } from './storage-query.ts';

/**
 * The storage type of physical volumes. They are parts of a volume group, not a storage pool of their own.
 */
const physical_volumes = 'lvm-pv';
const volume_groups = storage_pools['volume-group'].storage_type;
const units = Object.values(storage_pools).map((pool) => pool.storage_type);
/**
 * Accepts all of Ganeti's storage types. As in Ganeti, a type that is not enabled fails the job, not its
 * submission.
 */
export const storage_type = oneOf(...new Set([...units, ...ganeti_storage_types]));
const fields = ['node', 'type', 'name', 'size', 'used', 'free', 'allocatable'] as const;

const parse = parser({
  output_fields: listOf(name, 100),
  storage_type: nullable(storage_type),
  nodes: optional(listOf(name, 1_000), []),
  name: nullable(name),
});

type Row = { readonly [field in (typeof fields)[number]]: string | number | boolean };

interface QueryParams {
  readonly fields: readonly (keyof Row)[];
  /** The storage type, or null for the type of the cluster's first enabled disk template. */
  readonly type: string | null;
  /** The nodes to query. An empty list means all nodes. */
  readonly nodes: readonly string[];
  readonly name: string | null;
}

export const nodeQueryStorage: Opcode<QueryParams> = {
  id: 'OP_NODE_QUERY_STORAGE',
  version: 1,
  rights: readsListed('node', 'nodes'),
  parse(input) {
    const { output_fields, storage_type: type, ...rest } = parse(input);
    return { ...rest, fields: readFields(fields, output_fields), type };
  },
  summary: () => summary('OP_NODE_QUERY_STORAGE', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    // A job that an earlier release began has no `named`.
    const {
      type,
      directory,
      template,
      nodes,
      named = [],
    } = await ctx.learn('what', () => {
      const unit = unitOf(clusterOf(ctx.state), given.type);
      const asked = nodesToAsk(ctx, given.nodes);
      // The report of LVM has the named pools already.
      const isWanted = (row: Row): boolean =>
        row.type === unit.type ? unit.type !== volume_groups : given.type === null;
      return { ...unit, nodes: asked, named: asked.flatMap((node) => namedRows(ctx, node)).filter(isWanted) };
    });
    const answer = (found: readonly Row[]): readonly unknown[] =>
      [...Map.groupBy([...found, ...named], (row) => row.node).values()]
        .flat()
        .filter((row) => given.name === null || row.name === given.name)
        .map((row) => given.fields.map((field) => row[field]));
    const is_lvm = type === physical_volumes || type === volume_groups;
    if (!is_lvm && template === undefined && given.name !== null && given.name !== directory)
      return answer([]);
    const options = { tolerate_lost: true } as const;
    const rows = await rowsOfNodes(ctx, nodes, async (step, node): Promise<readonly Row[] | null> => {
      if (is_lvm) {
        const report: LvmReport | null = await ctx.step(step, node.uuid, 'lvm.report', {}, options);
        return report && lvmRows(node.name, type, report);
      }
      const found = await ctx.step(
        step,
        node.uuid,
        'node.storage',
        { directory, ...(template && { template }) },
        options,
      );
      return (
        found && [{ node: node.name, type, name: found.location ?? directory, ...found, allocatable: true }]
      );
    });
    return answer(rows);
  },
};

/** Named pools are listed as the node last reported them, so that one that hangs does not fail the query. */
function namedRows(
  { state, ports }: RunContext,
  node: { readonly uuid: string; readonly name: string },
): readonly Row[] {
  return (clusterOf(state).storage_pools ?? []).flatMap((pool) => {
    const space = ports.live(node.uuid)?.pools?.[pool.name];
    if (space === undefined) return [];
    const { total_disk_mib: size, free_disk_mib: free, disk_problem } = space;
    const type = storage_pools[pool_kinds[pool.kind].serves].storage_type;
    return {
      node: node.name,
      type,
      name: pool.location,
      size,
      used: size - free,
      free,
      allocatable: !disk_problem,
    };
  });
}

/** Thin pools are listed after their volume group, as `GROUP/POOL`. */
function lvmRows(node: string, type: string, { groups, unused }: LvmReport): readonly Row[] {
  const row = (unit: string, size_mib: number, free_mib: number, allocatable = true): Row => {
    const [size, free] = [Math.floor(size_mib), Math.floor(free_mib)];
    return { node, type, name: unit, size, used: size - free, free, allocatable };
  };
  if (type === physical_volumes)
    return [...groups.flatMap(({ physical }) => physical), ...unused].map((each) =>
      row(each.name, each.size_mib, each.free_mib, each.allocatable && !each.missing),
    );
  return groups.flatMap((group) => [
    row(group.name, group.size_mib, group.free_mib),
    ...group.volumes.flatMap(({ name: volume, size_mib, pool }) =>
      pool ? row(`${group.name}/${volume}`, size_mib, (size_mib * (100 - pool.data_percent)) / 100) : [],
    ),
  ]);
}

/**
 * Returns the storage unit of the requested type. Mirrored disks count as file storage.
 * @throws OpError unless the cluster has storage of that type.
 */
export function unitOf(
  cluster: Cluster,
  asked: string | null,
): { type: string; directory: string; template?: string } {
  const enabled = cluster.enabled_disk_templates.flatMap((template) => poolOf(template) ?? []);
  const refuse = (message: string): never => {
    throw new OpError('OpPrereqError', message);
  };
  const pool = enabled.find(
    (each) => asked === null || each.storage_type === (asked === physical_volumes ? volume_groups : asked),
  );
  if (pool === undefined) {
    const known =
      [...new Set(enabled.map((each) => each.storage_type))].join(' or ') ||
      'a disk template with disks to be enabled';
    return refuse(`storage of type ${asked ?? units[0]} is not enabled: expected ${known}`);
  }
  const type = asked ?? pool.storage_type;
  const template = cluster.enabled_disk_templates.find((each) => poolOf(each) === pool)!;
  const directory = poolLocation(cluster, template);
  if (pool.parameter !== undefined) return { type, directory, template };
  if (directory === '') refuse(`the cluster has no directory for storage of type ${type}`);
  return { type, directory };
}
