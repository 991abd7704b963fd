/**
 * The query fields of an instance's disks and NICs. Each property is available as a list over all devices,
 * and for each device by its index.
 */

import { missingGroups, type NicFilter, nicFilter } from '../../../../config/firewall/nic-filter.ts';
import { networkOfNic } from '../../../../config/firewall/policy.ts';
import { spindlesOf } from '../../../../ops/planning/pool-space.ts';
import { type Field, field } from '../field.ts';
import type { InstanceRow } from '../instance-row.ts';
import type { FieldKind } from '../types.ts';

/** The name, the column title and the description of a field. */
type Words = readonly [name: string, title: string, doc: string];

interface Property {
  /** The field for a single device. The name `disk.size` becomes `disk.size/0` and so on. */
  readonly one: Words;
  readonly kind: FieldKind;
  readonly list: Words;
  /** Returns the property's value for every device, with null for a device that lacks it. */
  readonly all: (row: InstanceRow) => readonly unknown[];
}

const disk_properties: readonly Property[] = [
  {
    one: ['disk.size', 'Disk', 'Disk size'],
    kind: 'unit',
    list: ['disk.sizes', 'Disk_sizes', 'List of disk sizes'],
    all: ({ disks }) => disks.map(({ size }) => size),
  },
  {
    one: ['disk.spindles', 'DiskSpindles', 'Spindles'],
    kind: 'number',
    list: ['disk.spindles', 'Disk_spindles', 'List of disk spindles'],
    all: ({ disks }) => disks.map(spindlesOf),
  },
  {
    one: ['disk.name', 'DiskName', 'Name'],
    kind: 'text',
    list: ['disk.names', 'Disk_names', 'List of disk names'],
    all: ({ disks }) => disks.map(({ name }) => name),
  },
  {
    one: ['disk.uuid', 'DiskUUID', 'UUID'],
    kind: 'text',
    list: ['disk.uuids', 'Disk_UUIDs', 'List of disk UUIDs'],
    all: ({ disks }) => disks.map(({ uuid }) => uuid),
  },
];

const each_nic = "List containing each network interface's";

/**
 * Builds the getter for one packet filter setting of each NIC, such as its security groups. The values
 * include what a NIC inherits from its network.
 */
const ofFilters =
  (key: keyof NicFilter): Property['all'] =>
  ({ context, instance }) =>
    instance.nics.map((nic) => nicFilter(nic, networkOfNic(context.state, nic))[key]);

const nic_properties: readonly Property[] = [
  {
    one: ['nic.mac', 'NicMAC', 'MAC address'],
    kind: 'text',
    list: ['nic.macs', 'NIC_MACs', `${each_nic} MAC address`],
    all: ({ instance }) => instance.nics.map(({ mac }) => mac),
  },
  {
    one: ['nic.ip', 'NicIP', 'IP address'],
    kind: 'text',
    list: ['nic.ips', 'NIC_IPs', `${each_nic} IP address`],
    all: ({ instance }) => instance.nics.map(({ ip }) => ip),
  },
  {
    one: ['nic.name', 'NicName', 'Name address'],
    kind: 'text',
    list: ['nic.names', 'NIC_Names', `${each_nic} name`],
    all: ({ instance }) => instance.nics.map(({ name }) => name),
  },
  {
    one: ['nic.uuid', 'NicUUID', 'UUID address'],
    kind: 'text',
    list: ['nic.uuids', 'NIC_UUIDs', `${each_nic} UUID`],
    all: ({ instance }) => instance.nics.map(({ uuid }) => uuid),
  },
  {
    one: ['nic.mode', 'NicMode', 'Mode'],
    kind: 'text',
    list: ['nic.modes', 'NIC_modes', `${each_nic} mode`],
    all: ({ nicparams }) => nicparams.map(({ mode }) => mode),
  },
  {
    one: ['nic.link', 'NicLink', 'Link'],
    kind: 'text',
    list: ['nic.links', 'NIC_links', `${each_nic} link`],
    all: ({ nicparams }) => nicparams.map(({ link }) => link),
  },
  {
    one: ['nic.vlan', 'NicVLAN', 'VLAN'],
    kind: 'text',
    list: ['nic.vlans', 'NIC_VLANs', `${each_nic} VLAN`],
    all: ({ nicparams }) => nicparams.map(({ vlan }) => vlan || null),
  },
  {
    one: ['nic.rate_in', 'NicRateIn', 'Limit of the traffic to the guest'],
    kind: 'text',
    list: ['nic.rates_in', 'NIC_rates_in', `${each_nic} limit of the traffic to the guest`],
    all: ({ nicparams }) => nicparams.map(({ rate_in = 'none' }) => (rate_in === 'none' ? null : rate_in)),
  },
  {
    one: ['nic.rate_out', 'NicRateOut', 'Limit of the traffic from the guest'],
    kind: 'text',
    list: ['nic.rates_out', 'NIC_rates_out', `${each_nic} limit of the traffic from the guest`],
    all: ({ nicparams }) => nicparams.map(({ rate_out = 'none' }) => (rate_out === 'none' ? null : rate_out)),
  },
  {
    one: ['nic.firewall', 'NicFirewall', 'Security groups'],
    kind: 'other',
    list: ['nic.firewalls', 'NIC_firewalls', `${each_nic} security groups`],
    all: ofFilters('groups'),
  },
  {
    one: ['nic.missing_firewall', 'NicMissingFirewall', 'Missing security groups'],
    kind: 'other',
    list: ['nic.missing_firewalls', 'NIC_missing_firewalls', `${each_nic} missing security groups`],
    all: ({ instance }) => instance.nics.map(missingGroups),
  },
  {
    one: ['nic.source_check', 'NicSourceCheck', 'Source check'],
    kind: 'bool',
    list: ['nic.source_checks', 'NIC_source_checks', `${each_nic} source check`],
    all: ofFilters('source_check'),
  },
  {
    one: ['nic.extra_sources', 'NicExtraSources', 'Extra source addresses'],
    kind: 'other',
    list: ['nic.extra_sources', 'NIC_extra_sources', `${each_nic} extra source addresses`],
    all: ofFilters('extra_sources'),
  },
  {
    one: ['nic.max_connections', 'NicMaxConnections', 'Connection limit'],
    kind: 'number',
    list: ['nic.max_connections', 'NIC_max_connections', `${each_nic} connection limit`],
    all: ofFilters('max_connections'),
  },
  {
    one: ['nic.bridge', 'NicBridge', 'Bridge'],
    kind: 'text',
    list: ['nic.bridges', 'NIC_bridges', `${each_nic} bridge`],
    all: ({ nicparams }) => nicparams.map(({ mode, link }) => (mode === 'bridged' ? link : null)),
  },
  {
    one: ['nic.network', 'NicNetwork', 'Network'],
    kind: 'text',
    list: ['nic.networks', 'NIC_networks', "List containing each interface's network"],
    all: ({ instance }) => instance.nics.map(({ network }) => network),
  },
  {
    one: ['nic.network.name', 'NicNetworkName', 'Network name'],
    kind: 'text',
    list: [
      'nic.networks.names',
      'NIC_networks_names',
      "List containing the name of each interface's network",
    ],
    all: (row) => row.network_names,
  },
];

function ordinal(number: number): string {
  const last = number > 10 && number < 14 ? 0 : number % 10;
  return `${number}${['th', 'st', 'nd', 'rd'][last] ?? 'th'}`;
}

/** Returns the list field of a property, and one field for each possible device index. */
function propertyFields(
  { one: [name, title, doc], kind, list, all }: Property,
  device: string,
  most: number,
): readonly Field<InstanceRow>[] {
  return [
    field(list[0], list[1], 'other', list[2], all),
    ...Array.from({ length: most }, (_, at) =>
      field<InstanceRow>(
        `${name}/${at}`,
        `${title}/${at}`,
        kind,
        `${doc} of ${ordinal(at + 1)} ${device}`,
        (row) => all(row)[at] ?? null,
        { part: true },
      ),
    ),
  ];
}

/**
 * All fields of disks and NICs. The first 16 disks and the first 8 NICs have fields of their own, which
 * matches Ganeti's limits.
 */
export const device_fields: readonly Field<InstanceRow>[] = [
  field('disk.count', 'Disks', 'number', 'Number of disks', ({ disks }) => disks.length),
  ...disk_properties.flatMap((property) => propertyFields(property, 'disk', 16)),
  field(
    'nic.count',
    'NICs',
    'number',
    'Number of network interfaces',
    ({ instance }) => instance.nics.length,
  ),
  ...nic_properties.flatMap((property) => propertyFields(property, 'network interface', 8)),
];
