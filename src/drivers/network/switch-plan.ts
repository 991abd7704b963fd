/**
 * Decides how to give a host the Open vSwitch bridge that its node parameters ask for. It never takes an
 * interface that the host uses, never changes the uplink of a switch on which the host has an address, and
 * only removes ports that Skein has added. This module does no I/O.
 */
import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import { DriverError } from '../types.ts';

/** A port of any switch. Each switch also has a port with its own name. */
export interface SwitchPort {
  readonly bridge: string;
  readonly name: string;
  readonly interfaces: readonly string[];
  /** True if Skein added this port for the node parameter `ovs_link`. */
  readonly is_uplink: boolean;
}

export interface HostInterface {
  readonly name: string;
  /** Without IPv6 link-local addresses, which every interface has. */
  readonly addresses: readonly string[];
  /** True if the interface leads out of the host, unlike a guest's interface or an internal port. */
  readonly is_wired?: boolean;
  /** How else the host uses it, such as "is a port of br0". */
  readonly use?: string;
}

/** The key in `external_ids` that marks an uplink. */
export const uplink_mark = 'skein-uplink';

type Transaction = readonly (readonly string[])[];

function checkFree(link: string, ports: readonly SwitchPort[], host: readonly HostInterface[]): void {
  const found = host.find(({ name }) => name === link);
  if (found === undefined)
    throw new DriverError('not-found', `ovs_link: the interface ${link} does not exist`);
  const port = ports.find(({ interfaces }) => interfaces.includes(link));
  if (port !== undefined)
    throw new DriverError(
      'invalid',
      `ovs_link: ${link} already belongs to the port ${port.name} of the switch ${port.bridge}, which Skein did not add`,
      `remove that port first: ovs-vsctl del-port ${port.name}`,
    );
  const [address] = found.addresses;
  const use = address === undefined ? found.use : `has the address ${address}`;
  if (use !== undefined)
    throw new DriverError(
      'invalid',
      `ovs_link: ${link} ${use}, so adding it to a switch could cut this host off`,
      "choose an unused interface, or set up the switch in the host's network configuration",
    );
}

function checkChangeable(uplink: SwitchPort, ports: readonly SwitchPort[], host: readonly HostInterface[]) {
  const members = ports.filter(({ bridge }) => bridge === uplink.bridge).flatMap((port) => port.interfaces);
  const used = host.find(({ name, addresses }) => members.includes(name) && addresses.length > 0);
  if (used === undefined) return;
  throw new DriverError(
    'invalid',
    `this host has the address ${used.addresses[0]} on the switch ${uplink.bridge}, so changing its uplink could cut the host off`,
    'change the uplink with ovs-vsctl first, then set the node parameters to match',
  );
}

/**
 * Refuses a second uplink. Two separate uplinks into one network would forward its broadcasts to each other
 * endlessly.
 */
function checkNoLoop(
  { name, links }: NodeSwitch,
  ports: readonly SwitchPort[],
  host: readonly HostInterface[],
) {
  const isWired = (each: string) => host.some((found) => found.name === each && found.is_wired);
  const other = ports.find(({ is_uplink, interfaces }) => !is_uplink && interfaces.some(isWired));
  if (other === undefined || links.length === 0) return;
  throw new DriverError(
    'invalid',
    `the switch ${name} already has the uplink ${other.name}, which Skein did not add, and a second one could form a loop`,
    `remove that port first: ovs-vsctl del-port ${other.name}`,
  );
}

function addUplink({ name, links }: NodeSwitch): Transaction {
  const mark = `external_ids:${uplink_mark}=true`;
  if (links.length === 0) return [];
  if (links.length === 1) return [['add-port', name, ...links, mark]];
  // `active-backup` is the only bond mode that needs no configuration on the physical switches.
  return [['add-bond', name, `${name}-bond`, ...links, 'bond_mode=active-backup', mark]];
}

/**
 * Changes the members of an existing bond in place, so that it keeps the mode and the VLANs that the
 * administrator has given it.
 */
function changeBond(bond: SwitchPort, links: readonly string[]): Transaction {
  return [
    ...links
      .filter((link) => !bond.interfaces.includes(link))
      .map((link) => ['add-bond-iface', bond.name, link]),
    ...bond.interfaces
      .filter((link) => !links.includes(link))
      .map((link) => ['del-bond-iface', bond.name, link]),
  ];
}

/**
 * The commands of one `ovs-vsctl` transaction; none if the host has what is wanted.
 * @throws DriverError if the change is unsafe or impossible
 */
export function planSwitch(
  wanted: NodeSwitch,
  ports: readonly SwitchPort[],
  host: readonly HostInterface[],
): Transaction {
  const { name, links } = wanted;
  const own_ports = ports.filter(({ bridge }) => bridge === name);
  const uplinks = ports.filter(({ is_uplink }) => is_uplink);
  const exists = own_ports.length > 0;
  const is_complete = links.every((link) => own_ports.some(({ interfaces }) => interfaces.includes(link)));
  const isWanted = (port: SwitchPort) =>
    port.bridge === name && port.interfaces.every((each) => links.includes(each));
  if (exists && is_complete && uplinks.every(isWanted)) return [];

  if (!exists && host.some((each) => each.name === name))
    throw new DriverError(
      'invalid',
      `ovs_name: the interface ${name} exists and is not an Open vSwitch bridge`,
    );
  for (const uplink of uplinks) checkChangeable(uplink, ports, host);
  const taken = uplinks.flatMap(({ interfaces }) => interfaces);
  for (const link of links) if (!taken.includes(link)) checkFree(link, ports, host);
  checkNoLoop(wanted, own_ports, host);

  const [first, ...others] = uplinks;
  if (first?.bridge === name && others.length === 0 && first.interfaces.length > 1 && links.length > 1)
    return changeBond(first, links);
  return [
    ...(exists ? [] : [['add-br', name]]),
    ...uplinks.map((uplink) => ['del-port', uplink.name]),
    ...addUplink(wanted),
  ];
}
