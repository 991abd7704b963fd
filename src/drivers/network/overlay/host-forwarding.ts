/**
 * Lets the host forward packets for the NAT of private networks without becoming a general router. Packets
 * may be forwarded only to the transit links, which are the veth pairs between the host and each network's
 * namespace. On each interface where Skein turns forwarding on, a routing rule discards all other forwarded
 * packets. That rule survives a flush of nftables, and tells a later agent where to turn forwarding off
 * again.
 */
import type { NetworkCommands } from '../namespace.ts';
import { list, localRoutes } from './listing.ts';
import { host_transit_prefix, transit_range } from './names.ts';

const transit_priority = 14;
const discard_priority = 15;
/** systemd-networkd deletes the rules of other programs unless they have this protocol. */
const protocol = 'kernel';
const transit_rule = `priority ${transit_priority} to ${transit_range} table main suppress_prefixlength 31`;
const discardRule = (device: string): string => `priority ${discard_priority} iif ${device} blackhole`;

interface Rule {
  readonly priority: number;
  readonly protocol?: string;
  readonly iif?: string;
}

export interface Forwarding {
  /** The interfaces that forward only to transit links. */
  readonly guarded: readonly string[];
  /** The interfaces whose forwarding setting or routing rule had to be changed. */
  readonly changed: readonly string[];
}

const isUplink = (device: string): boolean =>
  !/^(lo$|sk[\da-f]{12}|skdns|vif)/.test(device) && !device.startsWith(host_transit_prefix);

async function switchDevices(host: NetworkCommands, devices: readonly string[], value: 0 | 1): Promise<void> {
  if (devices.length === 0) return;
  await host.sysctl(Object.fromEntries(devices.map((name) => [`net/ipv4/conf/${name}/forwarding`, value])));
}

const changeRules = (host: NetworkCommands, verb: 'add' | 'del', rules: readonly string[]): Promise<void> =>
  host.batch(
    'ip',
    rules.map((rule) => `rule ${verb} ${rule} protocol ${protocol}`),
  );

/**
 * Returns the interfaces on which forwarding is on, but restricted to transit links by Skein's routing rule.
 */
export async function guardedDevices(host: NetworkCommands): Promise<readonly string[]> {
  const rules = await list<Rule>(host, 'ip', `-4 -d rule show priority ${discard_priority}`);
  return rules.flatMap((rule) => (rule.protocol === protocol ? (rule.iif ?? []) : []));
}

/**
 * Turns restricted forwarding on or off. Interfaces on which the administrator has turned forwarding on are
 * left alone.
 * @param earlier The interfaces that the last call restricted to transit links. If their rules have been
 * removed since, they would otherwise be mistaken for the administrator's.
 */
export async function setForwarding(
  host: NetworkCommands,
  is_wanted: boolean,
  earlier: readonly string[] = [],
): Promise<Forwarding> {
  const rules = (await list<Rule>(host, 'ip', '-4 -d rule show')).filter(
    (rule) => rule.protocol === protocol,
  );
  const has_transit_rule = rules.some(({ priority }) => priority === transit_priority);
  const guarded = rules.flatMap(({ priority, iif }) => (priority === discard_priority ? (iif ?? []) : []));
  const settings = await list<{ interface: string; forwarding: boolean }>(host, 'ip', '-4 netconf show');
  const forwarding = new Set(settings.filter((each) => each.forwarding).map((each) => each.interface));
  const is_router = forwarding.has('all');
  if (!is_wanted || is_router) {
    if (!is_router) await switchDevices(host, guarded, 0);
    await changeRules(host, 'del', [
      ...guarded.map(discardRule),
      ...(has_transit_rule ? [transit_rule] : []),
    ]);
    return { guarded: [], changed: [] };
  }
  const off = [...new Set((await localRoutes(host, 4)).map(({ dev }) => dev))].filter(
    (name) => !forwarding.has(name),
  );
  const uplinks = off.filter(isUplink);
  const unguarded = [...new Set([...earlier, ...uplinks])].filter((name) => !guarded.includes(name));
  await changeRules(host, 'add', [
    ...(has_transit_rule ? [] : [transit_rule]),
    ...unguarded.map(discardRule),
  ]);
  const devices = [...uplinks, ...off.filter((name) => name.startsWith(host_transit_prefix))];
  await switchDevices(host, devices, 1);
  return { guarded: [...guarded, ...unguarded], changed: [...new Set([...unguarded, ...devices])] };
}
