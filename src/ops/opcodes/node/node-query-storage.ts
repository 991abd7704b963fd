/** Ganeti's OP_NODE_QUERY_STORAGE: the storage directories or the volume group of nodes, with their free space. */
import { ganeti_storage_types, poolOf, storage_pools } from '../../../config/disk-templates.ts';
import type { Cluster } from '../../../config/model.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { listOf, name, nullable, oneOf, optional, parser, shorten, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, clusterOf, needNode } from '../common/lookup.ts';

const units = Object.values(storage_pools).map((pool) => pool.storage_type);
/** Ganeti's; what is enabled nowhere here fails in its job, as there. */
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
  /** null: of the disk template that is the cluster's first. */
  readonly type: string | null;
  /** Empty: all. */
  readonly nodes: readonly string[];
  readonly name: string | null;
}

export const nodeQueryStorage: Opcode<QueryParams> = {
  id: 'OP_NODE_QUERY_STORAGE',
  version: 1,
  parse(input) {
    const { output_fields, storage_type: type, ...rest } = parse(input);
    const known = output_fields.map((given) => {
      const found = fields.find((each) => each === given);
      if (found !== undefined) return found;
      throw wrongInput(`unknown output field ${shorten(given)}: expected any of ${fields.join(', ')}`);
    });
    return { ...rest, fields: known, type };
  },
  summary: () => summary('OP_NODE_QUERY_STORAGE', null),
  locks: () => [cluster_shared],
  async run(ctx: RunContext, given) {
    const { type, directory, nodes } = await ctx.learn('what', () => ({
      ...unitOf(clusterOf(ctx.state), given.type),
      nodes: nodesOf(ctx, given.nodes),
    }));
    if (given.name !== null && given.name !== directory) return [];
    const rows = await Promise.all(
      nodes.map(async (node, at): Promise<readonly Row[]> => {
        const asked = ctx.step(
          `ask-${at}`,
          node.uuid,
          'node.storage',
          { directory },
          { tolerate_lost: true },
        );
        const found = await asked.catch((error: unknown) => {
          if (!(error instanceof OpError)) throw error;
          return error.message;
        });
        if (found !== null && typeof found !== 'string')
          return [{ node: node.name, type, name: directory, ...found, allocatable: true }];
        await ctx.log(
          `no storage information from node ${node.name}: ${found ?? 'the node is down'}`,
          'warning',
        );
        return [];
      }),
    );
    return rows.flat().map((row) => given.fields.map((field) => row[field]));
  },
};

/** @throws OpError unless the cluster has storage of that type. Mirrored disks are files too. */
export function unitOf(cluster: Cluster, asked: string | null): { type: string; directory: string } {
  const enabled = cluster.enabled_disk_templates.flatMap((template) => poolOf(template) ?? []);
  const refuse = (message: string): never => {
    throw new OpError('OpPrereqError', message);
  };
  const pool = enabled.find((each) => asked === null || each.storage_type === asked);
  if (pool === undefined) {
    const known =
      [...new Set(enabled.map((each) => each.storage_type))].join(' or ') ||
      'a disk template with disks to be enabled';
    return refuse(`storage of type ${asked ?? units[0]} is not enabled: expected ${known}`);
  }
  const type = pool.storage_type;
  const directory = cluster[pool.setting] ?? '';
  if (directory === '') refuse(`the cluster has no directory for storage of type ${type}`);
  return { type, directory };
}

/** As Ganeti, nothing of those that are marked offline. */
function nodesOf({ state }: RunContext, refs: readonly string[]): { uuid: string; name: string }[] {
  return (refs.length === 0 ? state.list('nodes') : refs.map((ref) => needNode(state, ref)))
    .filter(({ offline, vm_capable }) => !offline && vm_capable)
    .map(({ uuid, name: node_name }) => ({ uuid, name: node_name }))
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}
