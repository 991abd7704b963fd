/**
 * The query fields of external storage providers. The nodes are asked for their providers when a query needs
 * them.
 */
import type { Node } from '../../../../config/model.ts';
import type { ProviderReport } from '../../../../drivers/storage/types.ts';
import type { Member } from '../../../base/member-types.ts';
import { createContext, type QueryContext } from '../context.ts';
import { type Field, field, naturalOrder } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import type { QueryWorld } from '../types.ts';

export interface ProviderRow {
  readonly context: QueryContext;
  readonly name: string;
  /**
   * The nodes that have answered, each with its report on this provider, or undefined if it lacks the
   * provider.
   */
  readonly nodes: readonly { readonly node: Node; readonly found: ProviderReport | undefined }[];
}

/**
 * The timeout for a node's answer. It is longer than the node waits for a provider's `space` script, which
 * reports the free space.
 */
const ask_timeout_ms = 10_000;

const runsGuests = (node: Node): boolean => node.vm_capable && !node.offline;

/**
 * Asks the nodes for their storage providers. The result maps the UUID of each node that answers in time to
 * its providers.
 */
export async function surveyProviders(
  { mesh, env }: { readonly mesh: Pick<Member['mesh'], 'call'>; readonly env: Member['env'] },
  world: QueryWorld,
): Promise<ReadonlyMap<string, readonly ProviderReport[]>> {
  const { heard } = createContext(world);
  const found = new Map<string, readonly ProviderReport[]>();
  async function ask({ uuid, name, member }: Node): Promise<void> {
    try {
      found.set(uuid, await mesh.call(member, 'storage.providers', {}, { timeout_ms: ask_timeout_ms }));
    } catch (error) {
      env.log('info', 'cannot list the storage providers of a node', {
        name,
        error: (error as Error).message,
      });
    }
  }
  const asked = world.state.list('nodes').filter((node) => runsGuests(node) && heard(node));
  await Promise.all(asked.map(ask));
  return found;
}

function providerRows(context: QueryContext): readonly ProviderRow[] {
  const { providers = new Map<string, readonly ProviderReport[]>(), state } = context;
  const answered = naturalOrder(
    state.list('nodes').filter(({ uuid }) => providers.has(uuid)),
    ({ name }) => name,
  );
  const names = new Set([...providers.values()].flat().map(({ name }) => name));
  return [...names].map((name) => ({
    context,
    name,
    nodes: answered.map((node) => ({
      node,
      found: providers.get(node.uuid)?.find((each) => each.name === name),
    })),
  }));
}

const pairs = ({ parameters }: ProviderReport) =>
  parameters.map(({ name, description }) => [name, description]);

/** In Ganeti's form: a list for each node, which is empty if the provider is missing there. */
function nodeStatus({ nodes }: ProviderRow): unknown {
  return Object.fromEntries(
    nodes.map(({ node, found }) => [
      node.name,
      found ? [[found.path, found.valid, found.reason, pairs(found)]] : [],
    ]),
  );
}

/** A provider is valid for a group if it is valid on every node of the group that can run guests. */
function groupStatus({ context, nodes }: ProviderRow): Readonly<Record<string, boolean>> {
  const valid = new Set(nodes.filter(({ found }) => found?.valid).map(({ node }) => node.uuid));
  return Object.fromEntries(
    context.state.list('groups').map(({ name, uuid }) => {
      const members = context.nodesOf(uuid).filter(runsGuests);
      return [name, members.length > 0 && members.every((node) => valid.has(node.uuid))];
    }),
  );
}

function commonParameters({ nodes }: ProviderRow): unknown {
  const [first = [], ...others] = nodes.flatMap(({ found }) => (found?.valid ? [pairs(found)] : []));
  return first.filter(([name]) => others.every((list) => list.some(([other]) => other === name)));
}

const spaceOf = ({ nodes }: ProviderRow) => nodes.find(({ found }) => found?.space)?.found?.space;

const live = { live: true } as const;

const provider_fields: readonly Field<ProviderRow>[] = [
  field('name', 'Name', 'text', 'ExtStorage provider name', ({ name }) => name, live),
  field('node_status', 'NodeStatus', 'other', 'Status from node', nodeStatus, live),
  field('nodegroup_status', 'NodegroupStatus', 'other', 'Overall Nodegroup status', groupStatus, live),
  field('parameters', 'Parameters', 'other', 'ExtStorage provider parameters', commonParameters, live),
  // The remaining fields do not exist in Ganeti.
  field(
    'valid',
    'Valid',
    'bool',
    'Whether the provider is valid for at least one node group',
    (row) => Object.values(groupStatus(row)).includes(true),
    live,
  ),
  field(
    'dtotal',
    'DTotal',
    'unit',
    'Total space, if the provider reports it',
    (row) => spaceOf(row)?.total_mib,
    live,
  ),
  field(
    'dfree',
    'DFree',
    'unit',
    'Free space, if the provider reports it',
    (row) => spaceOf(row)?.free_mib,
    live,
  ),
  field(
    'space_errors',
    'SpaceErrors',
    'other',
    'Errors of the script that reports the space, by node',
    ({ nodes }) =>
      Object.fromEntries(
        nodes.flatMap(({ node, found }) => (found?.space_problem ? [[node.name, found.space_problem]] : [])),
      ),
    live,
  ),
];

export const extstorage_resource: Resource = createResource({
  what: 'extstorage',
  access: 'everything',
  fields: provider_fields,
  rows: providerRows,
  names: ({ name }) => [name],
});
