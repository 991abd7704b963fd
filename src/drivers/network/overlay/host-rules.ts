/**
 * The nftables rules for private networks in the host's own namespace. They never accept a packet that the
 * host's firewall drops.
 */
import { isIP, isIPv4 } from 'node:net';
import { host_transit_prefix, probe_device, transit_range, transitAddress, tunnel_port } from './names.ts';
import { addElements, replaceTable } from './nft-text.ts';
import type { HostPlan, HostTranslation } from './types.ts';

export const guard_tables = ['inet skein_tunnel', 'bridge skein_tunnel'] as const;
export const host_nat_table = 'ip skein_nat';

const transit = `"${host_transit_prefix}*"`;

/**
 * Returns the rules that protect the tunnels. A host accepts tunnel packets only if they go from a node's
 * tunnel address to its own. A guest could forge the source address, so every host also drops whatever its
 * guests send to the tunnel port of any node.
 */
export function guardRules({ endpoint, endpoints }: HostPlan): string {
  const [ip, type] = isIPv4(endpoint) ? ['ip', 'ipv4_addr'] : ['ip6', 'ipv6_addr'];
  const peers = endpoints.filter((address) => isIP(address) === isIP(endpoint));
  const common = `
    set nodes { type ${type}; }
    chain drop_guests {
      iifname "sk*" iifname != "skein*" drop
      iifname "vif*" drop
    }`;
  const to_tunnel = `meta protocol ${ip} udp dport ${tunnel_port} ${ip} daddr @nodes jump drop_guests`;
  const routed = `${common}
    chain prerouting {
      type filter hook prerouting priority raw
      iifname "${probe_device}" drop
      ${to_tunnel}
    }
    chain input {
      type filter hook input priority filter
      udp dport ${tunnel_port} ${ip} saddr @nodes ${ip} daddr ${endpoint} accept
      udp dport ${tunnel_port} drop
    }`;
  // Also drop guests' frames with stacked VLAN tags of ID 0, which could hide a tunnel packet. The bridge
  // looks behind only one tag, but a receiver removes any number of such tags.
  const bridged = `${common}
    chain prerouting {
      type filter hook prerouting priority filter
      ${to_tunnel}
      meta protocol { 8021q, 8021ad } jump stacked_tags
    }
    chain stacked_tags {
      @ll,112,16 & 0xfff == 0 jump drop_guests
      @nh,0,16 & 0xfff == 0 jump drop_guests
    }`;
  const [inet, bridge] = guard_tables;
  const elements = guard_tables.map((table) => addElements(table, 'nodes', peers));
  return [replaceTable(inet, routed), replaceTable(bridge, bridged), ...elements].join('');
}

/**
 * NAT makes the kernel track all IPv4 connections. These chains exempt the cluster's own traffic, and that of
 * bridged and routed guests.
 */
const exemptions = `
  chain untracked_input {
    type filter hook prerouting priority raw
    iifname ${transit} accept
    ip saddr @nodes ip daddr @nodes notrack accept
    fib daddr type != local notrack
  }
  chain untracked_output {
    type filter hook output priority raw
    ip saddr @nodes ip daddr @nodes notrack
    ip daddr 127.0.0.0/8 notrack
  }`;

/**
 * Returns the host's rules for NAT and port forwards. Every host has the forwards, and they take effect on
 * the host that holds the master IP, the cluster's address that follows the leader. Guests never get
 * privileged source ports, because NFS servers trust those.
 * @param has_firewall Whether the host has its own rules, which may drop packets that are not tracked.
 */
export function hostNatRules(
  { node_addresses, master_ip, forwards }: HostTranslation,
  has_firewall: boolean,
): string {
  const forward =
    master_ip === null
      ? ''
      : `ip daddr ${master_ip} fib daddr type local dnat to meta l4proto . th dport map @forwards`;
  const body = `
    set nodes { type ipv4_addr; }
    map forwards { type inet_proto . inet_service : ipv4_addr; }
    ${has_firewall ? '' : exemptions}
    chain input {
      type filter hook input priority filter
      iifname ${transit} ct direction reply accept
      iifname ${transit} drop
    }
    chain forward {
      type filter hook forward priority filter
      iifname ${transit} ct state invalid,untracked drop
      oifname ${transit} ct status snat,dnat accept
      oifname ${transit} drop
      ip daddr ${transit_range} ct status snat,dnat drop
    }
    chain destinations {
      type nat hook prerouting priority dstnat
      ${forward}
    }
    chain local_destinations {
      type nat hook output priority -100
      ${forward}
    }
    chain sources {
      type nat hook postrouting priority srcnat
      iifname ${transit} meta l4proto { tcp, udp } masquerade to :1024-65535
      iifname ${transit} masquerade
    }`;
  const targets = forwards.map(({ protocol, port, vni }) => `${protocol} . ${port} : ${transitAddress(vni)}`);
  return [
    replaceTable(host_nat_table, body),
    addElements(host_nat_table, 'nodes', node_addresses),
    addElements(host_nat_table, 'forwards', targets),
  ].join('');
}
