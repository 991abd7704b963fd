/**
 * Sets up NAT and port forwards for one private network: its nftables rules, its routes, and its transit
 * link, which is the veth pair between the network's namespace and the host.
 */
import { isDeepStrictEqual } from 'node:util';
import type { NetworkCommands, NetworkNamespace } from '../namespace.ts';
import { lan_bridge } from '../services/types.ts';
import { gateway_table } from './gateway.ts';
import { list } from './listing.ts';
import {
  forwarder_mac,
  host_transit_address,
  hostTransitDevice,
  to_forwarder_mark,
  transit_device,
  transitAddress,
} from './names.ts';
import { deleteTable, replaceElements } from './nft-text.ts';
import { type Translation, translation_table, translationRules } from './translation-rules.ts';
import type { PortForward } from './types.ts';

const forwarder_table = 100;
/**
 * A dummy next hop that no machine has. It only selects the neighbour entry with `forwarder_mac`, the MAC
 * address that leads to the host which receives port forwards.
 */
const forwarder_hop = '241.0.0.1';

/**
 * Sets the gateway's static neighbour entries. It needs them for addresses behind the tunnel, because its ARP
 * requests stay on this host.
 */
async function setNeighbours(
  namespace: NetworkNamespace,
  macs: Readonly<Record<string, string>>,
): Promise<void> {
  const device = `dev ${lan_bridge}`;
  const present = await list<{ dst: string }>(namespace, 'ip', `-4 neighbour show ${device} nud permanent`);
  await namespace.batch('ip', [
    ...present.filter(({ dst }) => !(dst in macs)).map(({ dst }) => `neighbour del ${dst} ${device}`),
    ...Object.entries(macs).map(([address, mac]) => `neighbour replace ${address} lladdr ${mac} ${device}`),
  ]);
}

async function createTransit(
  host: NetworkCommands,
  namespace: NetworkNamespace,
  { vni, mtu }: Translation,
): Promise<void> {
  const device = hostTransitDevice(vni);
  const address = transitAddress(vni);
  if (!(await namespace.interfaces()).includes(transit_device)) {
    // The MAC address is fixed, because udev would replace a random one a moment later.
    const link = `link add name ${device} address 02:53:4b:00:00:03 type veth peer name ${transit_device}`;
    await host.run(['ip', ...link.split(' '), 'netns', namespace.path]);
  }
  await host.sysctl({
    [`net/ipv6/conf/${device}/disable_ipv6`]: 1,
    [`net/ipv4/conf/${device}/forwarding`]: 1,
  });
  await host.batch('ip', [
    `address replace ${host_transit_address} peer ${address} dev ${device} scope link`,
    `link set dev ${device} mtu ${mtu} up`,
    // The kernel adds this route with the address, but not again if someone has deleted it.
    `route replace ${address} dev ${device} proto kernel scope link src ${host_transit_address}`,
  ]);
  await namespace.batch('ip', [
    `address replace ${address} peer ${host_transit_address} dev ${transit_device}`,
    `link set dev ${transit_device} mtu ${mtu} up`,
    `route replace default via ${host_transit_address} dev ${transit_device}`,
  ]);
}

/**
 * Starts NAT and port forwards. The link to the host is created last, so that it never exists without the
 * rules.
 */
export async function startTranslation(
  host: NetworkCommands,
  namespace: NetworkNamespace,
  translation: Translation,
): Promise<void> {
  await namespace.nft(translationRules(translation));
  // Set these explicitly, because a new namespace inherits the host's values.
  await namespace.sysctl({
    'net/ipv4/ip_forward': 1,
    'net/ipv4/conf/all/rp_filter': 0,
    'net/ipv4/conf/all/send_redirects': 0,
    'net/ipv4/conf/all/accept_source_route': 0,
    [`net/ipv4/conf/${lan_bridge}/rp_filter`]: 0,
    [`net/ipv4/conf/${lan_bridge}/send_redirects`]: 0,
  });
  await setNeighbours(namespace, { ...translation.targets, [forwarder_hop]: forwarder_mac });
  const rules = await list(namespace, 'ip', `rule show table ${forwarder_table}`);
  await namespace.batch('ip', [
    `route replace default via ${forwarder_hop} dev ${lan_bridge} onlink table ${forwarder_table}`,
    ...(rules.length > 0 ? [] : [`rule add fwmark ${to_forwarder_mark} table ${forwarder_table}`]),
  ]);
  await createTransit(host, namespace, translation);
}

export async function deleteDevices(namespace: NetworkNamespace, names: readonly string[]): Promise<void> {
  const present = (await namespace.interfaces()).filter((name) => names.includes(name));
  await namespace.batch(
    'ip',
    present.map((name) => `link del dev ${name}`),
  );
}

export async function stopTranslation(namespace: NetworkNamespace): Promise<void> {
  await deleteDevices(namespace, [transit_device]);
  await namespace.nft(deleteTable(translation_table) + replaceElements(gateway_table, 'floating', []));
  await setNeighbours(namespace, {});
}

export const missingFrom = <T>(others: readonly T[], items: readonly T[]): readonly T[] =>
  items.filter((item) => !others.some((other) => isDeepStrictEqual(item, other)));

/**
 * Deletes the tracked connections of these forwards. A connection keeps its first translation, so a UDP
 * client that keeps sending would otherwise never notice that a forward has changed.
 */
export async function forgetConnections(
  where: NetworkCommands,
  address: string,
  forwards: readonly Pick<PortForward, 'protocol' | 'port'>[],
): Promise<void> {
  for (const { protocol, port } of forwards) {
    // The exit status is ignored, because conntrack fails if nothing matches.
    await where.run(['conntrack', '-D', '-d', address, '-p', protocol, '--dport', String(port)], {
      allow_failure: true,
    });
  }
}
