/** The Terraform resource `skein_network`. */

import { isDeepStrictEqual } from 'node:util';
import type { OpInput } from '../../src/config/model.ts';
import { parseRange, type Range, rangeText, united, without } from '../../src/config/networks/addresses.ts';
import { reservedRanges } from '../../src/config/networks/pool.ts';
import { JobFailed } from '../cluster/jobs.ts';
import { queryRow } from '../cluster/query.ts';
import { needRight } from '../cluster/session.ts';
import { blocks, flag, integer, set, text, type Values } from '../model/attributes.ts';
import { changedEntries, isEmpty } from '../model/compare.ts';
import { refuseLostFilter } from './lost-filter.ts';
import { initialServices, ownGateway, service_attributes, serviceChanges } from './network-services.ts';
import { byJobs, type Named, type Resource, tagChanges } from './resource.ts';
import { withoutNewGroups } from './security-group.ts';

type Addresses = Readonly<
  Record<'network' | 'gateway' | 'network6' | 'gateway6' | 'mac_prefix', string | null>
>;
type Network = Named &
  Addresses & {
    readonly reserved: readonly string[] | undefined;
    readonly overlay: boolean;
    readonly firewall?: readonly string[];
    readonly tags: readonly string[];
    readonly group: readonly Values[];
  };
type Row = Named &
  Addresses & {
    uuid: string;
    /** These three are hidden from the members of a project. */
    reserved_ranges: string[] | null;
    reserved_ranges6: string[] | null;
    group_list: string[][] | null;
  };

function rangesOf(texts: readonly string[] = []): readonly Range[] {
  const invalid = texts.find((each) => parseRange(each) === null);
  if (invalid !== undefined)
    throw new Error(`reserved contains ${invalid}: expected an address or FIRST-LAST`);
  return united(texts.map((each) => parseRange(each)!));
}

const settingsOf = ({ gateway, network6, gateway6, mac_prefix }: Network): Values => ({
  gateway,
  network6,
  gateway6,
  mac_prefix,
});

function connectionChanges(
  network_name: string,
  present: readonly Values[],
  wanted: readonly Values[],
): OpInput[] {
  const notIn = (others: readonly Values[]) => (one: Values) =>
    !others.some((other) => isDeepStrictEqual(one, other));
  return [
    ...present
      .filter(notIn(wanted))
      .map(({ name }) => ({ OP_ID: 'OP_NETWORK_DISCONNECT', network_name, group_name: name })),
    ...wanted.filter(notIn(present)).map(({ name, mode, link, vlan }) => ({
      OP_ID: 'OP_NETWORK_CONNECT',
      network_name,
      group_name: name,
      network_mode: mode,
      network_link: link,
      network_vlan: vlan,
    })),
  ];
}

function connectionsOf({ name, overlay, group }: Network): readonly Values[] {
  if (overlay && group.length > 0)
    throw new Error(
      `${name} is a private network, which is connected to all node groups; remove its group blocks`,
    );
  return group;
}

function update(present: Network, wanted: Network): OpInput[] {
  const network_name = present.id;
  const settings = {
    // The automatic gateway of a private network must move with its subnet.
    ...(present.network6 !== wanted.network6 && { gateway6: wanted.gateway6 ?? 'none' }),
    ...changedEntries(settingsOf(present), settingsOf(wanted), 'none'),
    ...serviceChanges(present, wanted),
  };
  const [before, after] = [rangesOf(present.reserved), rangesOf(wanted.reserved)];
  const add_reserved_ips = without(after, before).map(rangeText);
  const remove_reserved_ips = without(before, after).map(rangeText);
  const ops: OpInput[] = [];
  if (![settings, add_reserved_ips, remove_reserved_ips].every(isEmpty))
    ops.push({
      OP_ID: 'OP_NETWORK_SET_PARAMS',
      network_name,
      ...settings,
      add_reserved_ips,
      remove_reserved_ips,
    });
  ops.push(...connectionChanges(network_name, present.group, connectionsOf(wanted)));
  ops.push(...tagChanges('network', network_name, present.tags, wanted.tags));
  if (wanted.name !== present.name)
    ops.push({ OP_ID: 'OP_NETWORK_RENAME', network_name, new_name: wanted.name });
  return ops;
}

const actions = byJobs<Network>({
  create: (wanted) => [
    {
      OP_ID: 'OP_NETWORK_ADD',
      network_name: wanted.name,
      network: wanted.network,
      ...settingsOf(wanted),
      ...serviceChanges(initialServices(wanted.overlay), wanted),
      ...(wanted.overlay && { skein_overlay: true }),
      add_reserved_ips: wanted.reserved,
      tags: wanted.tags,
    },
    ...connectionChanges(wanted.name, [], wanted.group),
  ],
  update,
  remove: ({ id, group }) => [
    ...connectionChanges(id, group, []),
    { OP_ID: 'OP_NETWORK_REMOVE', network_name: id },
  ],
});

export const network: Resource<Network> = {
  type: 'skein_network',
  about: 'A network with its address pool and its connections to node groups.',
  id_field: 'uuid',
  filtered_by: 'network',
  attributes: {
    id: text('The UUID.', { output: true }),
    name: text('The name of the network.', { required: true }),
    network: text('The IPv4 subnet, such as `192.0.2.0/24`.', { replaces: true }),
    gateway: text('The IPv4 gateway. In a private network, the default is the first address.'),
    network6: text('The IPv6 subnet.'),
    gateway6: text('The IPv6 gateway.'),
    mac_prefix: text('The first three bytes of new MAC addresses.'),
    reserved: set('Addresses and ranges (`FIRST-LAST`) that no instance gets.', { chosen: true }),
    tags: set('Its tags.', { default: [] }),
    overlay: flag('Makes it a private network, which needs no `group` blocks.', {
      default: false,
      replaces: true,
    }),
    ...service_attributes,
    group: blocks('A connection to a node group. It cannot change while instances use it.', {
      name: text('The name of the node group.', { required: true }),
      mode: text('`bridged`, `openvswitch` or `routed`.', { default: 'bridged' }),
      link: text('The bridge, switch or routing table.', { required: true }),
      vlan: text('The VLAN.', { default: '' }),
    }),
  },
  status: { free_count: integer('The number of free IPv4 addresses.') },
  async read(session, key, with_status) {
    const settings = ['name', 'network', 'gateway', 'network6', 'gateway6', 'mac_prefix', 'tags'];
    const fields = [...settings, 'uuid', 'reserved_ranges', 'reserved_ranges6', 'group_list', 'free_count'];
    const services = ['overlay', ...Object.keys(service_attributes)];
    const row = await queryRow<Row>(session, 'network', [...fields, ...services], key);
    if (row === null) return null;
    const automatic = reservedRanges({ ...row, reserved: [] });
    return {
      ...row,
      id: row.uuid,
      reserved:
        row.reserved_ranges &&
        without(rangesOf([...row.reserved_ranges, ...(row.reserved_ranges6 ?? [])]), automatic).map(
          rangeText,
        ),
      group: row.group_list?.map(([name, mode, link, vlan]) => ({ name, mode, link, vlan })),
      dns_domain: row['dns_domain'] ?? '',
      mtu: row['mtu'] ?? 0,
      // Hide the automatic settings of a private network, which must not appear in a plan. The data source
      // still shows them.
      ...(row['overlay'] === true &&
        !with_status && {
          group: [],
          gateway: ownGateway(row.network, row.gateway),
          gateway6: ownGateway(row.network6, row.gateway6),
        }),
    };
  },
  ...actions,
  refuseLosses(present, config, is_replaced) {
    const source_check = config['overlay'] || config['source_check'];
    if (is_replaced) refuseLostFilter(`network ${present.name}`, present, { ...config, source_check });
  },
  async checkCreate(context, wanted) {
    const { session } = context;
    // A dry run cannot connect a network that does not exist yet.
    if (connectionsOf(wanted).length > 0) needRight(session, 'cluster', 'modify', wanted.name);
    await actions.checkCreate(context, { ...withoutNewGroups(session, wanted), group: [] });
  },
  checkUpdate: (context, present, wanted) =>
    actions.checkUpdate(context, present, withoutNewGroups(context.session, wanted)),
  async checkRemove({ session }, { name, group }) {
    if (group.length > 0) needRight(session, 'cluster', 'modify', name);
    needRight(session, 'network', 'remove', name);
  },
  create: (context, wanted) =>
    actions.create(context, wanted).catch(async (error: unknown) => {
      // If the network was created but connecting it failed, remove it. It would otherwise block the next
      // apply.
      if (error instanceof JobFailed && error.op > 0)
        await actions.remove(context, {
          ...wanted,
          id: wanted.name,
          group: wanted.group.slice(0, error.op - 1),
        });
      throw error;
    }),
};
