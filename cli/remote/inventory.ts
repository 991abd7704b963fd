/** Turns the cluster's instances into the JSON of an Ansible inventory script. This module does no I/O. */

import { isIPv4 } from 'node:net';

export interface InventoryRow {
  readonly name: string;
  readonly uuid: string;
  readonly status: string | null;
  readonly pnode: string | null;
  readonly 'pnode.group': string | null;
  readonly os: string | null;
  readonly description: string | null;
  readonly tags: readonly string[];
  /**
   * The address at which the instance is best reached. Clusters of earlier releases do not report this field.
   */
  readonly address?: string | null;
  readonly addresses: readonly string[] | null;
  readonly guest_addresses: readonly string[] | null;
}

export const inventory_fields: readonly (keyof InventoryRow)[] = [
  'name',
  'uuid',
  'status',
  'pnode',
  'pnode.group',
  'os',
  'description',
  'tags',
  'addresses',
  'guest_addresses',
  'address',
];

/**
 * Instances with these names are left out. Ansible would otherwise run tasks on them that are meant for the
 * workstation.
 */
export const isReservedName = (name: string): boolean => name === 'localhost' || name === '127.0.0.1';

/**
 * Marks text that could be a template as unsafe, so that Ansible does not evaluate it. Anyone who can edit a
 * description could otherwise run commands on the workstation.
 */
const literal = (text: string | null): unknown =>
  text && /\{|^#jinja2:/.test(text) ? { __ansible_unsafe: text } : text;

/**
 * Returns the instance's IP addresses. Those that the cluster assigned come first, because a guest can report
 * any address.
 */
function addressesOf({ addresses, guest_addresses }: InventoryRow): readonly string[] {
  const ipv4First = (list: readonly string[] | null): readonly string[] =>
    (list ?? []).toSorted((a, b) => Number(isIPv4(b)) - Number(isIPv4(a)));
  return [...new Set([...ipv4First(addresses), ...ipv4First(guest_addresses)])];
}

export function hostVariables(row: InventoryRow): Readonly<Record<string, unknown>> {
  const addresses = addressesOf(row);
  return {
    ...(addresses.length > 0 && { ansible_host: row.address ?? addresses[0] }),
    skein_uuid: row.uuid,
    skein_status: row.status,
    skein_node: row.pnode,
    skein_node_group: literal(row['pnode.group']),
    skein_os: literal(row.os),
    skein_description: literal(row.description ?? ''),
    skein_tags: row.tags.map(literal),
    skein_addresses: addresses,
  };
}

function groupsOf({ status, tags, pnode, 'pnode.group': group }: InventoryRow): ReadonlySet<string> {
  const names = [
    'skein',
    status === 'running' ? 'skein_running' : 'skein_not_running',
    ...tags.map((tag) => `tag_${tag}`),
    ...(group ? [`group_${group}`] : []),
    ...(pnode ? [`node_${pnode}`] : []),
  ];
  return new Set(names.map((name) => name.replace(/\W/g, '_')));
}

export function inventoryOf(rows: readonly InventoryRow[]): object {
  const groups = new Map<string, { hosts: string[] }>(
    ['skein', 'skein_running', 'skein_not_running'].map((name) => [name, { hosts: [] }]),
  );
  for (const row of rows)
    for (const name of groupsOf(row)) {
      const group = groups.get(name) ?? { hosts: [] };
      group.hosts.push(row.name);
      groups.set(name, group);
    }
  const hostvars = Object.fromEntries(rows.map((row) => [row.name, hostVariables(row)]));
  return { ...Object.fromEntries(groups), _meta: { hostvars } };
}
