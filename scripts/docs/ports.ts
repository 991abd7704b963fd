/**
 * Generates the manual's table of the ports on which a host listens by default. Every number comes from the
 * code that uses it.
 */
import { readFileSync } from 'node:fs';
import { drbd_ports } from '../../src/config/disks/drbd.ts';
import { hypervisors } from '../../src/config/hypervisors/index.ts';
import { ports_tried } from '../../src/drivers/hypervisor/kvm/migration/migration-disks.ts';
import { forwarder_port } from '../../src/drivers/network/dhcp/upstream-link.ts';
import { tunnel_port } from '../../src/drivers/network/overlay/names.ts';
import { communication_address } from '../../src/drivers/network/types.ts';
import { parseAgentOptions } from '../../src/node/base/agent-options.ts';
import { who_port } from '../../src/node/base/host/ports.ts';
import { table } from './markdown.ts';

type Row = readonly [port: string, purpose: string, open: string, setting: string];

/** Reads a number that a file of `src` does not export. */
function constantIn(file: string, name: string): number {
  const source = readFileSync(new URL(`../../src/${file}`, import.meta.url), 'utf8');
  const digits = new RegExp(`\\bconst ${name} = ([\\d_]+);`).exec(source)?.[1];
  if (digits === undefined)
    throw new Error(`src/${file} has no constant ${name}. Update scripts/docs/ports.ts.`);
  return Number(digits.replaceAll('_', ''));
}

function migrationPorts(hypervisor: keyof typeof hypervisors, count: number): string {
  const first = Number(hypervisors[hypervisor].params['migration_port']!.default);
  return `TCP ${first} to ${first + count - 1}`;
}

const agent = parseAgentOptions([], {});

/** A firewall between machines needs a rule for each of these. */
export const network_ports: readonly Row[] = [
  [`TCP ${agent.listen[0]!.split('/').at(-1)}`, 'Traffic between agents', 'Always', '`skeind --listen`'],
  [`TCP ${who_port}`, 'Node status over HTTP, and fencing messages', 'Always', ''],
  [`TCP ${agent.gate_listen.port}`, 'Mirrored disks', 'While the disk gate runs', '`skeind --listen`'],
  [
    `TCP ${constantIn('node/local/sites/link/addresses.ts', 'default_port')}`,
    'Replication from another site',
    'While a site exists',
    '`skeind --listen`',
  ],
  [`TCP ${agent.rapi!.port}`, 'The web interface and the remote API', 'Always', '`skeind --rapi-listen`'],
  [
    `TCP ${agent.mond!.port}`,
    "Ganeti's monitoring agent",
    `On ${agent.mond!.host} only`,
    '`skeind --mond-listen`',
  ],
  // There are two ranges of ports, one for the memory and one for local disks.
  [
    migrationPorts('kvm', 2 * ports_tried),
    'Live migration with KVM',
    'While a guest arrives',
    '`migration_port`',
  ],
  [
    migrationPorts('xen-pvm', constantIn('drivers/hypervisor/xen/monitor/incoming.ts', 'ports_to_try')),
    'Live migration with Xen',
    'While a guest arrives',
    '`migration_port`',
  ],
  [
    `TCP ${drbd_ports.first} to ${drbd_ports.last}`,
    'DRBD, with one port for each disk',
    'While the disk connects',
    '`--drbd-first-port`',
  ],
  [`UDP ${tunnel_port}`, 'The VXLAN tunnels of private networks', 'While such a network exists', ''],
  [
    `TCP ${constantIn('ops/opcodes/instance/console-data.ts', 'vnc_base_port')} and up`,
    'VNC, with one port for each guest',
    'Only with `vnc_bind_address`',
    '',
  ],
];

const other_ports: readonly Row[] = [
  ['TCP, any free port', 'SPICE, with one port for each guest', 'Only with `spice_bind`', ''],
  [
    'TCP, any free port',
    'A long copy of a disk to another node, which is slower if the port is blocked',
    'On the secondary address, for up to 10 s',
    '',
  ],
  ['TCP, any free port', 'A move from another cluster, with one port for each disk', 'During the move', ''],
  ['TCP 80', 'The HTTP challenge of ACME', 'While an order is open', '`--http-port`'],
  ['TCP or UDP, as you choose', 'Port forwards to private networks', 'On the master IP', '`--add-forward`'],
  [`TCP and UDP ${forwarder_port}`, 'The DNS queries of guests', 'On the interfaces `skdns*` only', ''],
  [
    `TCP ${constantIn('drivers/os/metadata-service.ts', 'port')}`,
    'The metadata service for a helper guest',
    `On ${communication_address} only`,
    '',
  ],
  ['TCP, any free port', 'A local proxy for an upload to S3', 'On loopback only, during the upload', ''],
];

export function portsTable(): string {
  return table(['Port', 'Used for', 'Open', 'Changed by'], [...network_ports, ...other_ports]);
}
