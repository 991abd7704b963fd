/** Determines the addresses at which the guests of a network reach Skein's DNS server. */
import type { Network } from '../../../config/model.ts';
import { service_ipv4, service_ipv6 } from '../../../drivers/network/services/types.ts';

/** Returns one address for each IP version of the network, IPv4 first. A network without DHCP has none. */
export function nameServersOf(network: Network | undefined): readonly string[] {
  if (!network?.dhcp) return [];
  const servers =
    network.vni === undefined
      ? [network.network && service_ipv4, network.network6 && service_ipv6]
      : [network.gateway, network.gateway6];
  return servers.filter((server) => server !== null);
}
