/**
 * The VXLAN device of a private network, and the static entries that say which host has which MAC address.
 */
import { isIP } from 'node:net';
import type { NetworkCommands, NetworkNamespace } from '../namespace.ts';
import { lan_bridge, type NetworkPlan } from '../services/types.ts';
import { list } from './listing.ts';
import { forwarder_mac, tunnel_device, tunnel_port } from './names.ts';
import type { OverlayPlan } from './types.ts';

export const flood_mac = '00:00:00:00:00:00';

export type PrivateNetwork = NetworkPlan & { readonly overlay: OverlayPlan; readonly mtu: number };

export interface TunnelEntries {
  /** The tunnel address for each MAC address on another host. */
  readonly remote: ReadonlyMap<string, string>;
  /** The hosts that get broadcasts and frames to unknown addresses. */
  readonly flooded: ReadonlySet<string>;
}

export const ownEndpoint = ({ endpoints, node }: OverlayPlan): string => endpoints[node]!;

export function plannedEntries({ members, overlay }: PrivateNetwork): TunnelEntries {
  const family = isIP(ownEndpoint(overlay));
  const peers = new Map(
    Object.entries(overlay.endpoints).filter(
      ([node, address]) => node !== overlay.node && isIP(address) === family,
    ),
  );
  const remote = new Map<string, string>();
  for (const { mac, node } of members) {
    const peer = peers.get(node);
    if (peer !== undefined) remote.set(mac.toLowerCase(), peer);
  }
  const flooded = new Set(remote.values());
  const forwarder = peers.get(overlay.forwarder ?? '');
  if (forwarder !== undefined) remote.set(forwarder_mac, forwarder);
  return { remote, flooded };
}

/**
 * Reads the entries that exist. Each MAC address is reported with the peer `unknown`, so that its entries are
 * written again. An earlier run may have written only one of the two.
 */
export async function presentEntries(namespace: NetworkNamespace): Promise<TunnelEntries> {
  type Entry = { mac: string; dst?: string };
  const remote = new Map<string, string>();
  const flooded = new Set<string>();
  for (const { mac, dst } of await list<Entry>(namespace, 'bridge', `fdb show dev ${tunnel_device}`)) {
    if (dst === undefined) continue;
    if (mac === flood_mac) flooded.add(dst);
    else remote.set(mac, 'unknown');
  }
  return { remote, flooded };
}

/** The commands for `bridge` that turn one set of entries into the other. */
export function entryChanges(before: TunnelEntries, after: TunnelEntries): readonly string[] {
  const lines: string[] = [];
  const device = `dev ${tunnel_device}`;
  // A static, sticky entry replaces what the bridge learned while the guest ran here, and keeps local guests
  // from taking the MAC address over.
  const pin = (mac: string): string => `fdb replace ${mac} ${device} master static sticky`;
  for (const [mac, peer] of after.remote)
    if (before.remote.get(mac) !== peer)
      lines.push(`fdb replace ${mac} ${device} self permanent dst ${peer}`, pin(mac));
  // Deleting a missing entry is an error, so the bridge's entry is written first.
  for (const mac of before.remote.keys())
    if (!after.remote.has(mac))
      lines.push(pin(mac), `fdb del ${mac} ${device} master`, `fdb del ${mac} ${device} self`);
  for (const peer of after.flooded)
    if (!before.flooded.has(peer)) lines.push(`fdb append ${flood_mac} ${device} self permanent dst ${peer}`);
  for (const peer of before.flooded)
    if (!after.flooded.has(peer)) lines.push(`fdb del ${flood_mac} ${device} self dst ${peer}`);
  return lines;
}

/** Keeps an existing device, unless the host's tunnel address has changed. */
export async function createTunnel(
  host: NetworkCommands,
  namespace: NetworkNamespace,
  { overlay, mtu }: PrivateNetwork,
): Promise<void> {
  type Link = { ifname?: string; linkinfo: { info_data: { local?: string; local6?: string } } };
  const local = ownEndpoint(overlay);
  const links = await list<Link>(namespace, 'ip', '-d link show type vxlan');
  const present = links.find(({ ifname }) => ifname === tunnel_device)?.linkinfo.info_data;
  if ((present?.local ?? present?.local6) !== local) {
    if (present !== undefined) await namespace.batch('ip', [`link del dev ${tunnel_device}`]);
    // Create the device from the host's namespace, because its UDP socket stays in the namespace from which
    // it was created.
    const kind = `type vxlan id ${overlay.vni} local ${local} dstport ${tunnel_port} nolearning`;
    await host.run(['ip', 'link', 'add', 'name', tunnel_device, 'netns', namespace.path, ...kind.split(' ')]);
  }
  await namespace.batch('ip', [
    `link set dev ${tunnel_device} mtu ${mtu} master ${lan_bridge} up`,
    `link set dev ${lan_bridge} mtu ${mtu}`,
  ]);
}
