/** The query fields of networks and of job filters. */
import type { JobFilter } from '../../../../config/model.ts';
import { forwardText } from '../../../../config/networks/forwards.ts';
import { type Field, field, itemFields } from '../field.ts';
import type { NetworkRow } from '../network-row.ts';
import { networkRow } from '../network-row.ts';
import { createResource, type Resource } from '../resource.ts';

export const network_fields: readonly Field<NetworkRow>[] = [
  field('name', 'Network', 'text', 'Name', ({ name }) => name),
  ...itemFields<NetworkRow>('Network', (row) => row),
  field('network', 'Subnet', 'text', 'IPv4 subnet', ({ network }) => network),
  field('gateway', 'Gateway', 'other', 'IPv4 gateway', ({ gateway }) => gateway),
  field('network6', 'IPv6Subnet', 'other', 'IPv6 subnet', ({ network6 }) => network6),
  field('gateway6', 'IPv6Gateway', 'other', 'IPv6 gateway', ({ gateway6 }) => gateway6),
  field('mac_prefix', 'MacPrefix', 'other', 'MAC address prefix', ({ mac_prefix }) => mac_prefix),
  field('free_count', 'FreeCount', 'number', 'Number of available addresses', ({ free_count }) => free_count),
  field(
    'reserved_count',
    'ReservedCount',
    'number',
    'Number of reserved addresses',
    ({ reserved_count }) => reserved_count,
  ),
  field('map', 'Map', 'text', 'Actual mapping', ({ map }) => map),
  field('external_reservations', 'ExternalReservations', 'text', 'External reservations', (row) =>
    row.external_reservations.join(', '),
  ),
  field('reserved_ranges', 'ReservedRanges', 'other', 'Reserved IPv4 ranges', (row) => row.reserved_ranges),
  field('reserved_ranges6', 'ReservedIPv6', 'other', 'Reserved IPv6 ranges', (row) => row.reserved_ranges6),
  field(
    'group_list',
    'GroupList',
    'other',
    'List of nodegroups (group name, NIC mode, NIC link)',
    ({ groups }) => groups,
  ),
  field('group_cnt', 'NodeGroups', 'number', 'Number of nodegroups', ({ groups }) => groups.length),
  field('inst_list', 'InstanceList', 'other', 'List of instances', ({ instances }) => instances),
  field('inst_cnt', 'Instances', 'number', 'Number of instances', ({ instances }) => instances.length),
  field('firewall', 'Firewall', 'other', 'Security groups of all its NICs', (row) => row.firewall ?? []),
  field(
    'source_check',
    'SourceCheck',
    'bool',
    'Whether guests may send only from their own addresses',
    (row) => row.source_check ?? false,
  ),
  field('dhcp', 'DHCP', 'bool', 'Whether the hosts serve DHCP and DNS', (row) => row.dhcp ?? false),
  field('dns_servers', 'DNSServers', 'other', 'Upstream name servers', (row) => row.dns_servers ?? []),
  field('dns_domain', 'DNSDomain', 'text', 'DNS domain, if one is set', (row) => row.dns_domain ?? null),
  field('mtu', 'MTU', 'number', 'MTU of the guests', (row) => row.mtu ?? null),
  field('overlay', 'Overlay', 'bool', 'Whether it is a private network', (row) => row.vni !== undefined),
  field('vni', 'VNI', 'number', 'VXLAN identifier of a private network', (row) => row.vni ?? null),
  field('nat', 'NAT', 'bool', 'Whether guests reach the outside through NAT', (row) => row.nat ?? false),
  field(
    'no_route',
    'NoRoute',
    'other',
    'Gateways of a private network that give no default route',
    (row) => row.no_route ?? [],
  ),
  field('forwards', 'Forwards', 'other', 'Port forwards from the master IP', ({ forwards = [] }) =>
    forwards.map(forwardText),
  ),
];

const filter_fields: readonly Field<JobFilter>[] = [
  field('uuid', 'UUID', 'other', 'Filter ID', ({ uuid }) => uuid),
  field(
    'watermark',
    'Watermark',
    'other',
    'Highest job ID used at the time when the filter was added',
    ({ watermark }) => watermark,
  ),
  field('priority', 'Priority', 'other', 'Filter priority', ({ priority }) => priority),
  field('predicates', 'Predicates', 'other', 'List of filter predicates', ({ predicates }) => predicates),
  field('action', 'Action', 'other', 'Filter action', ({ action }) => action),
  field(
    'reason_trail',
    'ReasonTrail',
    'other',
    'Reason why this filter was added',
    ({ reason_trail }) => reason_trail,
  ),
];

export const network_resource: Resource = createResource({
  what: 'network',
  access: { kind: 'network', field: 'name' },
  fields: network_fields,
  rows: ({ state }) =>
    state
      .list('networks')
      .values()
      .map((network) => networkRow(state, network)),
  names: ({ name, uuid }) => [name, uuid],
});

export const filter_resource: Resource = createResource({
  what: 'filter',
  access: 'cluster',
  fields: filter_fields,
  rows: ({ state }) => state.list('filters'),
  names: ({ uuid }) => [uuid],
});
