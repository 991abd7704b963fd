/** The query fields of OS definitions. The rows come from the definitions that the nodes report. */
import { redactedParams } from '../../../../config/jobs/secrets.ts';
import type { OsDefinition } from '../../../../drivers/os/types.ts';
import { usableNames } from '../../../local/guests/facts.ts';
import type { QueryContext } from '../context.ts';
import { type Field, field, naturalOrder } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';

export interface OsRow {
  readonly context: QueryContext;
  readonly name: string;
  /** The variants that are available on every node that has the definition. */
  readonly variants: readonly string[];
  /** The names of the nodes that have the definition. */
  readonly nodes: readonly string[];
  /**
   * True if every VM-capable node that has answered has the definition, with at least one variant in common
   * if it has variants.
   */
  readonly valid: boolean;
}

/**
 * Returns one row for each definition. Nodes report a definition as `debian`, or as `debian+small` for each
 * of its variants.
 */
function osRows(context: QueryContext): readonly OsRow[] {
  const found = new Map<string, Map<string, Set<string>>>();
  for (const [uuid, { os }] of context.live) {
    const node = context.state.get('nodes', uuid);
    if (node === undefined) continue;
    const reported = context.definitions?.get(uuid);
    // Definitions that are not valid on any node get a row too.
    for (const { name } of reported ?? []) if (!found.has(name)) found.set(name, new Map());
    for (const full_name of reported ? usableNames(reported) : os) {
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

/**
 * Returns the items that all valid copies of the definition have in common. Returns undefined if no node that
 * has it has answered.
 */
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
 * Returns the status in Ganeti's format: a list for each node UUID, which is empty if the node lacks the
 * definition. The last element of an entry says whether the definition is trusted.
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
  // The remaining fields do not exist in Ganeti.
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
