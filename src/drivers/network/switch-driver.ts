/** Creates this host's Open vSwitch bridge and its uplink. switch-plan.ts decides what is safe. */

import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import { createQueue } from '../../runtime/turns.ts';
import { DriverError } from '../types.ts';
import { listed, run } from './host-commands.ts';
import { hasIpv6 } from './ipv6.ts';
import { membersOf, readTables } from './ovs-tables.ts';
import { type HostInterface, planSwitch, type SwitchPort, uplink_mark } from './switch-plan.ts';
import { isGuestInterface } from './tap.ts';
import type { SwitchDriver } from './types.ts';

interface Link {
  readonly ifname: string;
  readonly ifalias?: string;
  readonly master?: string;
  /** The device that it is stacked on, or the other end of a veth pair. */
  readonly link?: string;
  readonly linkinfo?: { readonly info_kind?: string };
  readonly addr_info: readonly { readonly local: string }[];
}

/**
 * Reads the ports of all switches. `errors` has Open vSwitch's error message for each interface that it
 * cannot use.
 */
async function readSwitches() {
  const [bridges = [], port_rows = [], interfaces = []] = await readTables({
    Bridge: 'name,ports',
    Port: '_uuid,name,interfaces,external_ids',
    Interface: '_uuid,name,error',
  });
  const names = new Map(interfaces.map(([uuid, name]) => [String(uuid), String(name)]));
  const ports = port_rows.map(
    ([uuid, name, members, ids]): SwitchPort => ({
      bridge: String(bridges.find(([, all]) => membersOf(all).includes(String(uuid)))?.[0]),
      name: String(name),
      interfaces: membersOf(members).flatMap((member) => names.get(member) ?? []),
      is_uplink: membersOf(ids).includes(`${uplink_mark},true`),
    }),
  );
  return { ports, errors: new Map(interfaces.map(([, name, error]) => [String(name), membersOf(error)[0]])) };
}

/**
 * Returns whether the interface has routes that the kernel did not add. That shows that it is in use, because
 * a routed host may have its address on the loopback device and only routes on its uplinks.
 */
async function hasRoutes(ifname: string): Promise<boolean> {
  for (const family of hasIpv6() ? ['-4', '-6'] : ['-4']) {
    const routes = await listed<{ protocol?: string }>(
      'ip',
      family,
      'route',
      'show',
      'table',
      'all',
      'dev',
      ifname,
    );
    if (routes.some(({ protocol }) => protocol !== 'kernel')) return true;
  }
  return false;
}

async function useOf({ ifname, master }: Link, all: readonly Link[]): Promise<string | undefined> {
  if (master !== undefined) return `is a port of ${master}`;
  const above = all.find(
    (other) => other.master === ifname || (other.link === ifname && other.linkinfo?.info_kind !== 'veth'),
  );
  if (above !== undefined) return `is in use together with ${above.ifname}`;
  return (await hasRoutes(ifname)) ? 'has routes' : undefined;
}

async function readInterfaces(links: readonly string[]): Promise<readonly HostInterface[]> {
  const all = await listed<Link>('ip', '-d', 'address', 'show');
  return Promise.all(
    all.map(async (link) => {
      const kind = link.linkinfo?.info_kind;
      const use = links.includes(link.ifname) ? await useOf(link, all) : undefined;
      return {
        name: link.ifname,
        addresses: link.addr_info.map(({ local }) => local).filter((ip) => !ip.startsWith('fe80:')),
        is_wired: !isGuestInterface(link) && (kind === undefined || kind === 'bond' || kind === 'vlan'),
        ...(use && { use }),
      };
    }),
  );
}

async function plan(wanted: NodeSwitch) {
  const { ports, errors } = await readSwitches();
  const commands = planSwitch(wanted, ports, await readInterfaces(wanted.links));
  // ovs-vsctl succeeds even if the daemon cannot create what it asked for.
  const error = [wanted.name, ...wanted.links].map((name) => errors.get(name)).find(Boolean);
  if (commands.length === 0 && error !== undefined)
    throw new DriverError('failed', `Open vSwitch cannot set up the switch ${wanted.name}: ${error}`);
  return commands;
}

async function create(wanted: NodeSwitch): Promise<void> {
  const commands = await plan(wanted);
  if (commands.length > 0) {
    await run('ovs-vsctl', ...commands.flatMap((command) => ['--', ...command]));
    await plan(wanted);
  }
  // Open vSwitch remembers its ports across a reboot, but does not bring them up.
  for (const link of wanted.links) await run('ip', 'link', 'set', 'dev', link, 'up');
}

export function createSwitchDriver(): SwitchDriver {
  /** Serializes the calls, so that no plan is made while a change is half finished. */
  const queue = createQueue();
  const inTurn = (act: () => Promise<unknown>): Promise<void> => queue.take(act).then(() => undefined);
  return { check: (wanted) => inTurn(() => plan(wanted)), create: (wanted) => inTurn(() => create(wanted)) };
}
