/**
 * Formats `gnt-network info` and `gnt-os info`, whose layouts differ from those of Ganeti's other `info`
 * commands. This module does no I/O.
 */
import type { Row } from '../output/fields.ts';
import { pythonText } from './job-lines.ts';

const list = (value: unknown): readonly unknown[] => (value ?? []) as readonly unknown[];

/**
 * The number of addresses in each line of a network's usage map, and the width at which its reserved
 * addresses are wrapped.
 */
const width = 64;

function poolLines(row: Row): readonly string[] {
  // Only IPv4 addresses are counted. For an IPv6-only network, `Free: 0` would wrongly suggest that it is
  // full.
  if (row.network === null) return [];
  const [free, size] = [Number(row.free_count), Number(row.free_count) + Number(row.reserved_count)];
  const parts = String(row.map ?? '').match(new RegExp(`.{1,${width}}`, 'g')) ?? [];
  return [
    `  Size: ${size}`,
    `  Free: ${free} (${((100 * free) / size).toFixed(2)}%)`,
    '  Usage map:',
    ...parts.map(
      (part, at) => `${String(at * width).padStart(9)} ${part.padEnd(width)} ${(at + 1) * width - 1}`,
    ),
    '         (X) used    (.) free',
  ];
}

/** Returns a heading with its items below it, or the lines in `none` if there are no items. */
function section(heading: string, items: readonly string[], ...none: readonly string[]): readonly string[] {
  return items.length === 0 ? none : [`  ${heading}:`, ...items.map((item) => `    ${item}`)];
}

const wrapped = (text: string): readonly string[] =>
  text.match(new RegExp(`\\S.{0,${width - 1}}(?= |$)`, 'g')) ?? [];

/**
 * Returns the lines of `gnt-network info` for one network.
 * @param instances all instances, with the fields `name`, `nic.ips` and `nic.networks`
 */
export function networkLines(row: Row, instances: readonly Row[]): readonly string[] {
  const by_name = new Map(instances.map((instance) => [instance.name, instance]));
  const users = list(row.inst_list).map((name) => {
    const networks = list(by_name.get(name)?.['nic.networks']);
    const addresses = list(by_name.get(name)?.['nic.ips']).flatMap((ip, at) =>
      networks[at] === row.uuid ? [`${at}:${pythonText(ip)}`] : [],
    );
    return `${name}: ${addresses.join(', ')}`;
  });
  const groups = list(row.group_list).map((connection) => {
    const [group, mode, link, vlan] = list(connection);
    return `${group} (mode:${mode} link:${link} vlan:${vlan ?? ''})`;
  });
  return [
    `Network name: ${row.name}`,
    `UUID: ${row.uuid}`,
    `Serial number: ${row.serial_no}`,
    `  Subnet: ${pythonText(row.network)}`,
    `  Gateway: ${pythonText(row.gateway)}`,
    `  IPv6 Subnet: ${pythonText(row.network6)}`,
    `  IPv6 Gateway: ${pythonText(row.gateway6)}`,
    `  Mac Prefix: ${pythonText(row.mac_prefix)}`,
    ...poolLines(row),
    ...section('externally reserved IPs', wrapped(String(row.external_reservations ?? ''))),
    ...section('reserved IPv6 ranges', wrapped(list(row.reserved_ranges6).join(', '))),
    ...section('connected to node groups', groups, '  not connected to any node group'),
    ...section(`used by ${users.length} instances`, users, '  not used by any instances'),
  ];
}

export function osLines(row: Row): readonly string[] {
  const items = (heading: string, values: readonly unknown[]): readonly string[] => [
    `  - ${heading}:`,
    ...values.map((value) => `    - ${value}`),
  ];
  const details = [
    ...items(
      'API versions',
      list(row.api_versions).toSorted((a, b) => Number(a) - Number(b)),
    ),
    ...items('variants', list(row.variants)),
    ...items(
      'parameters',
      list(row.parameters).map((pair) => list(pair).join(': ')),
    ),
  ];
  return [
    `${row.name}:`,
    ...['valid', 'hidden', 'blacklisted'].map((key) => `  - ${key}: ${pythonText(row[key])}`),
    ...(row.valid ? details : []),
    `  - trusted: ${pythonText(row.trusted)}`,
    '',
  ];
}
