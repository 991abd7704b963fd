/**
 * Creates the network namespace in which a host runs the DHCP, DNS and tunnel of one guest network. That
 * namespace and its directory are called the network's "site".
 */
import { join } from 'node:path';
import { NetworkNamespace } from '../namespace.ts';
import { lan_bridge, type NetworkSite, service_mac } from './types.ts';

export function siteOf(parent_dir: string, uuid: string): NetworkSite {
  const dir = join(parent_dir, uuid);
  return { uuid, dir, namespace: new NetworkNamespace(join(dir, 'namespace')) };
}

/** Creates the network's namespace and its bridge. It is safe to repeat. */
export async function createSite({ namespace }: NetworkSite): Promise<void> {
  await namespace.create();
  await namespace.sysctl({
    'net/bridge/bridge-nf-call-iptables': 0,
    'net/bridge/bridge-nf-call-ip6tables': 0,
    'net/ipv6/conf/default/addr_gen_mode': 1,
    'net/ipv6/conf/default/accept_ra': 0,
  });
  const has_bridge = (await namespace.interfaces()).includes(lan_bridge);
  await namespace.batch('ip', [
    ...(has_bridge
      ? []
      : [`link add name ${lan_bridge} address ${service_mac} type bridge mcast_snooping 0`]),
    `link set dev ${lan_bridge} up`,
    'link set dev lo up',
  ]);
}
