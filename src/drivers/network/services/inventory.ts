/**
 * Lists the devices, addresses, routes and rules that make up a guest network's namespace and its links to
 * the host. Comparing two such lists shows what another program has removed.
 */
import { hostEndOf } from '../dhcp/upstream-link.ts';
import { gateway_table } from '../overlay/gateway.ts';
import { max_output_bytes } from '../overlay/listing.ts';
import { hostTransitDevice, tunnel_device } from '../overlay/names.ts';
import { translation_table } from '../overlay/translation-rules.ts';
import { flood_mac, plannedEntries } from '../overlay/tunnel.ts';
import { isUp, Listing } from '../restore/listing.ts';
import { lan_bridge, type NetworkPlan, type NetworkSite } from './types.ts';

/**
 * The parts of a network that are in place, as a set of phrases such as "its default route". A phrase that
 * was present after the setup and is missing later describes the damage. The code for DHCP, DNS and tunnels
 * therefore needs no separate description of what it sets up.
 */
export type Inventory = ReadonlySet<string>;

/**
 * Guests' ports are left out of the inventory. They come and go, and each NIC's own check covers its port.
 */
const isGuestPort = (name: string): boolean => /^sk[0-9a-f]{12}$/.test(name);

async function deviceParts(listing: Listing, name: string): Promise<readonly string[]> {
  const device = await listing.device(name);
  if (device === undefined || !isUp(device)) return [];
  return [
    `the link ${name}`,
    // The bridge's MTU is left out, because it may change with its ports.
    ...(name === lan_bridge ? [] : [`the MTU ${device.mtu} of ${name}`]),
    ...(device.master === undefined ? [] : [`the port ${name}`]),
    ...device.addr_info.map(({ local }) => `the address ${local} on ${name}`),
  ];
}

/**
 * Lists the ends of the network's NAT and DNS links that are in the host's namespace. One listing of the host
 * serves all networks.
 */
export async function outerInventory(
  site: NetworkSite,
  plan: NetworkPlan,
  host: Listing,
): Promise<Inventory> {
  const parts = [...(await deviceParts(host, hostEndOf(site)))];
  if (plan.overlay === undefined) return new Set(parts);
  const transit = hostTransitDevice(plan.overlay.vni);
  const routes = await host.rows<{ dev: string }>('ip', '-4 route show proto kernel scope link', 'dev');
  parts.push(
    ...(await deviceParts(host, transit)),
    ...(routes.has(transit) ? [`the route through ${transit}`] : []),
  );
  return new Set(parts);
}

/** Lists the parts inside the network's namespace. This starts a few programs for each network. */
export async function innerInventory({ namespace }: NetworkSite, plan: NetworkPlan): Promise<Inventory> {
  if (!(await namespace.exists())) return new Set();
  const inside = new Listing(namespace);
  const parts = ['its namespace'];
  for (const name of (await inside.devices()).keys())
    if (!isGuestPort(name)) parts.push(...(await deviceParts(inside, name)));
  if (plan.overlay === undefined) return new Set(parts);
  const ruleset = await namespace.run(['nft', '--stateless', '--terse', 'list', 'ruleset'], {
    max_output_bytes,
  });
  for (const [, table, body] of ruleset.matchAll(/^table (\w+ \S+) \{(.*?)^\}/gms))
    if ([gateway_table, translation_table].includes(table!) && /^\t\t.*\bdrop$/m.test(body!))
      parts.push(`the rules of the table ${table}`);
  if ((await inside.rows<{ dst: string }>('ip', '-4 route show default', 'dst')).size > 0)
    parts.push('its default route');
  if (parts.includes(`the link ${tunnel_device}`) && (await hasTunnelEntries(inside, plan)))
    parts.push("the tunnel's entries for other hosts");
  return new Set(parts);
}

async function hasTunnelEntries(inside: Listing, plan: NetworkPlan): Promise<boolean> {
  const { remote, flooded } = plannedEntries({ ...plan, overlay: plan.overlay!, mtu: plan.mtu! });
  const entries = await inside.rows<{ mac: string; dst?: string }>(
    'bridge',
    `fdb show dev ${tunnel_device}`,
    'mac',
  );
  const leadsTo = (mac: string, peer: string): boolean =>
    entries.get(mac)?.some(({ dst }) => dst === peer) === true;
  return (
    [...remote].every(([mac, peer]) => leadsTo(mac, peer)) &&
    [...flooded].every((peer) => leadsTo(flood_mac, peer))
  );
}
