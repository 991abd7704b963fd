/**
 * The rules for NAT and port forwards in a private network's namespace, where a flush on the host cannot
 * remove them. Guests' addresses are translated here to the network's transit address, its unique address on
 * the link to the host, because the prefixes of networks may overlap.
 */
import { lan_bridge } from '../services/types.ts';
import { gateway_table } from './gateway.ts';
import { routed_mark, to_forwarder_mark, transit_device, transitAddress, tunnel_port } from './names.ts';
import { addElements, replaceElements } from './nft-text.ts';
import type { StorageServers } from './storage-servers.ts';
import type { PortForward } from './types.ts';

export const translation_table = 'ip skein_nat';
/**
 * The limit on a NIC's connections through NAT. The same limit applies to the connections that port forwards
 * send to one address.
 */
export const max_translated_connections = 16_384;
/**
 * `ct count` walks a list for each new connection, so a guest's connections are spread over many short lists.
 */
const shards = 256;
/**
 * The prefixes that guests never reach through NAT. The last one covers multicast and the transit addresses.
 */
const never_routed = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'];

/** Everything that NAT and forwards depend on. A move of a guest does not change it. */
export interface Translation {
  readonly vni: number;
  readonly network: string;
  readonly mtu: number;
  readonly nat: boolean;
  readonly forwards: readonly PortForward[];
  /** Whether another host holds the master IP, the cluster address on which port forwards are received. */
  readonly is_forwarder_remote: boolean;
  /**
   * The MAC address for each address that a port forward leads to. A floating address, which no NIC has in
   * the configuration, has no entry.
   */
  readonly targets: Readonly<Record<string, string>>;
  readonly blocked: readonly string[];
  readonly storage: StorageServers;
}

const withinLimit = (set: string, key: string): string =>
  `ct state new add @${set} { ${key} . numgen inc mod ${shards} ct count ${max_translated_connections / shards} }`;

const countingSet = (name: string, key: string): string =>
  `set ${name} { typeof ${key} . numgen inc mod ${shards}; flags dynamic; size ${shards * 1_024}; }`;

/**
 * Returns the nftables script. It flushes the table instead of deleting it, so that the table keeps its
 * counts of connections.
 */
export function translationRules(translation: Translation): string {
  const { vni, network, nat, forwards, blocked, storage } = translation;
  const table = translation_table;
  const destinations = forwards.map(
    ({ protocol, port, address, target_port }) =>
      `iifname "${transit_device}" ${protocol} dport ${port} dnat to ${address}:${target_port}`,
  );
  // Replies are recognized without state, so that a forwarded connection survives a migration of its guest.
  const replies = (translation.is_forwarder_remote ? forwards : []).map(
    ({ protocol, address, target_port }) => `${address} . ${protocol} . ${target_port}`,
  );
  const floating = (translation.is_forwarder_remote ? [] : forwards)
    .map(({ address }) => address)
    .filter((address) => !(address in translation.targets));
  // If some names could not be resolved, only add addresses, so that a server stays blocked while its name
  // does not resolve.
  const updateServers = storage.unresolved.length > 0 ? addElements : replaceElements;
  return `
    add table ${table}
    flush table ${table}
    table ${table} {
      set servers { type ipv4_addr; }
      set replies { type ipv4_addr . inet_proto . inet_service; }
      ${countingSet('outgoing', 'meta mark')}
      ${countingSet('incoming', 'ip daddr')}
      chain before_tracking {
        type filter hook prerouting priority raw
        iifname "${transit_device}" ip saddr ${network} drop
        iifname "${transit_device}" accept
        fib daddr type { local, broadcast, multicast } notrack accept
        ip saddr != ${network} drop
        ip daddr ${network} drop
        ip saddr . meta l4proto . th sport @replies meta mark set ${to_forwarder_mark} notrack
      }
      chain input {
        type filter hook input priority filter
        iifname "${transit_device}" drop
      }
      chain output {
        type filter hook output priority raw
        ct state related accept
        oifname "${transit_device}" drop
        notrack
      }
      chain forward {
        type filter hook forward priority filter; policy drop
        meta mark ${to_forwarder_mark} oifname "${lan_bridge}" accept
        iifname "${transit_device}" oifname "${lan_bridge}" goto inward
        iifname "${lan_bridge}" oifname "${transit_device}" goto outward
      }
      chain inward {
        meta mark set ${routed_mark}
        ct state established,related accept
        ct status dnat ${withinLimit('incoming', 'ip daddr')} accept
      }
      chain outward {
        ct direction reply ct state established accept
        ip daddr { ${[...new Set([...never_routed, ...blocked, ...storage.prefixes])].join(', ')} } drop
        ip daddr @servers drop
        udp dport ${tunnel_port} drop
        ct direction reply accept
        ${nat ? 'ct state established,related accept' : ''}
        ${nat ? `${withinLimit('outgoing', 'meta mark')} accept` : ''}
      }
      chain destinations {
        type nat hook prerouting priority dstnat
        ${destinations.join('\n')}
      }
      chain sources {
        type nat hook postrouting priority srcnat
        oifname "${transit_device}" snat to ${transitAddress(vni)}
      }
    }
    ${replaceElements(gateway_table, 'floating', floating)}
    ${updateServers(table, 'servers', storage.addresses)}
    ${replaceElements(table, 'replies', replies)}`;
}
