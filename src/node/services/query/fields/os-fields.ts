/** Fields of OS definitions, which are what the nodes say that they have. */
import { redactedParams } from '../../../../config/jobs/secrets.ts';
import type { OsDefinition } from '../../../../drivers/os/types.ts';
import { usableNames } from '../../../local/guests/facts.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, naturalOrder } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

export interface OsRow {
  readonly context: QueryContext;
  readonly name: string;
  /** Those that every node has that has the definition. */
  readonly variants: readonly string[];
  /** Names of nodes that have it. */
  readonly nodes: readonly string[];
  /** Every node that may run instances and has answered has it, and the same variant of it if it has any. */
  readonly valid: boolean;
}

/** One row a definition; nodes report it as `debian`, or as `debian+small` for each of its variants. */
function osRows(context: QueryContext): readonly OsRow[] {
  const found = new Map<string, Map<string, Set<string>>>();
  for (const [uuid, { os }] of context.live) {
    const node = context.state.get('nodes', uuid);
    if (node === undefined) continue;
    const told = context.definitions?.get(uuid);
    // Also those that are valid nowhere.
    for (const { name } of told ?? []) if (!found.has(name)) found.set(name, new Map());
    for (const full_name of told ? usableNames(told) : os) {
      const [name = '', variant = ''] = full_name.split('+');
      const variants = found.get(name) ?? new Map<string, Set<string>>();
      found.set(name, variants.set(variant, (variants.get(variant) ?? new Set()).add(node.name)));
    }
  }
  // As in Ganeti, a node that has not answered does not count. Otherwise it would make every definition
  // invalid.
  const answered = context.definitions ?? context.live;
  const capable = context.state
    .list('nodes')
    .filter((node) => node.vm_capable && !node.offline && answered.has(node.uuid));
  return [...found].map(([name, by_variant]) => {
    const nodes = new Set([...by_variant.values()].flatMap((names) => [...names]));
    const everywhere = [...by_variant].filter(([, names]) => names.size === nodes.size);
    return {
      context,
      name,
      variants: naturalOrder(
        everywhere.map(([variant]) => variant).filter((variant) => variant !== ''),
        (variant) => variant,
      ),
      nodes: naturalOrder([...nodes], (node) => node),
      valid: everywhere.length > 0 && capable.every((node) => nodes.has(node.name)),
    };
  });
}

/** What all nodes say alike that have a valid one; undefined: none that has it has answered. */
function common<T>(
  { context, name }: OsRow,
  of: (found: OsDefinition) => readonly T[],
): readonly T[] | undefined {
  const all = [...(context.definitions?.values() ?? [])].flat().filter((each) => each.name === name);
  if (all.length === 0) return undefined;
  const [first = [], ...others] = all.filter(({ valid }) => valid).map(of);
  const sets = others.map((items) => new Set(items.map(String)));
  return first.filter((item) => sets.every((set) => set.has(String(item))));
}

const parametersOf = ({ parameters }: OsDefinition) =>
  parameters.map(({ name, description }) => [name, description]);

/**
 * In Ganeti's form: for each node's uuid a list, empty where it is missing. The last of an entry says that it
 * is trusted.
 */
function nodeStatus({ context: { definitions }, name }: OsRow): unknown {
  if (definitions === undefined) return undefined;
  const entry = (os: OsDefinition) => [
    os.path,
    os.valid,
    os.reason,
    os.variants,
    parametersOf(os),
    os.api_versions,
    !os.untrusted,
  ];
  return Object.fromEntries(
    [...definitions].map(([uuid, all]) => [uuid, all.filter((os) => os.name === name).map(entry)]),
  );
}

const live = { live: true } as const;

export const os_fields: readonly Field<OsRow>[] = [
  field('name', 'Name', 'text', 'Operating system name', ({ name }) => name, live),
  field('valid', 'Valid', 'bool', 'Whether operating system definition is valid', ({ valid }) => valid, live),
  field(
    'hidden',
    'Hidden',
    'bool',
    'Whether operating system is hidden',
    ({ context, name }) => context.cluster.hidden_os?.includes(name) ?? false,
  ),
  field(
    'blacklisted',
    'Blacklisted',
    'bool',
    'Whether operating system is blacklisted',
    ({ context, name }) => context.cluster.blacklisted_os?.includes(name) ?? false,
  ),
  field('variants', 'Variants', 'other', 'Operating system variants', ({ variants }) => variants, live),
  field(
    'api_versions',
    'ApiVersions',
    'other',
    'Operating system API versions',
    (row) => common(row, (os) => os.api_versions),
    live,
  ),
  field(
    'parameters',
    'Parameters',
    'other',
    'Operating system parameters',
    (row) => common(row, parametersOf),
    live,
  ),
  field('node_status', 'NodeStatus', 'other', 'Status from node', nodeStatus, live),
  field(
    'os_hvp',
    'OsHypervisorParams',
    'other',
    'Operating system specific hypervisor parameters',
    ({ context, name }) => context.cluster.os_hvp[name] ?? {},
  ),
  field(
    'osparams',
    'OsParameters',
    'other',
    'Operating system specific parameters',
    ({ context, name }) => context.cluster.osparams[name] ?? {},
  ),
  field(
    'trusted',
    'Trusted',
    'bool',
    'Whether this OS is trusted',
    (row) => common(row, ({ untrusted }) => (untrusted ? [] : [true]))?.length !== 0,
  ),
  // Not Ganeti's.
  field(
    'osparams_private',
    'PrivateOsParameters',
    'other',
    'Names of the private parameters',
    ({ context, name }) => redactedParams(context.cluster.osparams_private_cluster?.[name]),
  ),
  field('nodes', 'Nodes', 'other', 'Nodes on which the OS is installed', ({ nodes }) => nodes, live),
];

export const os_resource: Resource = createResource({
  what: 'os',
  access: 'cluster',
  fields: os_fields,
  rows: osRows,
  names: ({ name, variants }) => [name, ...variants.map((variant) => `${name}+${variant}`)],
});
