/** The types that describe what a host's packet filter enforces for one guest NIC, and what it reports. */

import type { Policy } from '../../../config/firewall/policy.ts';
import type { NicSpec } from '../types.ts';

/** The source addresses that a guest may use. */
export interface Sources {
  readonly macs: readonly string[];
  /** Addresses, ranges and prefixes of both families. */
  readonly addresses: readonly string[];
  /** Whether the guest may send frames with VLAN tags. */
  readonly tagged: boolean;
  readonly gateway6: string | null;
}

export interface FilterPlan {
  /** The names of the NIC's security groups, for reports. */
  readonly groups: readonly string[];
  /** True if no frame may pass, because one of the NIC's security groups is missing. */
  readonly blocked?: true;
  readonly policy: Policy | null;
  readonly max_connections: number;
  /** The addresses from which the guest may send, or null if its source addresses are not checked. */
  readonly sources: Sources | null;
  /** Whether the NIC is in a private network, which connects guests across hosts through a tunnel. */
  readonly overlay: boolean;
  /** Present if its network has DHCP. */
  readonly dhcp?: {
    /** The families in which the NIC has an address to be served. */
    readonly ipv4: boolean;
    readonly ipv6: boolean;
    /** The addresses at which this host answers DHCP and DNS. */
    readonly servers: readonly string[];
  };
}

/** A NIC as a guest on this host has it, which may differ from the configuration until the guest restarts. */
export interface AttachedNic {
  readonly instance_name: string;
  readonly nic: NicSpec;
  readonly tags: readonly string[];
  /** True if the guest is migrating to this host and still runs on another. */
  readonly incoming: boolean;
}

/** The ports of the bridge in a NIC's namespace. */
export const filter_ports = { guest: 'guest', outside: 'outside', service: 'service' } as const;

/**
 * Returns whether the filter has the port `service`, which leads to the DHCP and DNS server. On a private
 * network, that server is behind the port `outside` instead.
 */
export const hasServicePort = ({ dhcp, overlay }: FilterPlan): boolean => dhcp !== undefined && !overlay;

/**
 * The interface indexes of the ports. They are high so that they differ from the peers' indexes. If both ends
 * of a veth pair have the same index, the kernel takes up to a second to notice the carrier.
 */
export const port_indexes = { guest: 2_000_000_001, outside: 2_000_000_002, service: 2_000_000_003 } as const;

/** Why a filter allows or drops a packet. */
export interface Cause {
  /** The name of the rule's security group, or null if the rule is built in. `rule` is then a description. */
  readonly group: string | null;
  readonly action: 'allow' | 'drop';
  readonly rule: string;
}

export interface RuleCounter extends Cause {
  readonly nic: number;
  readonly count: number;
}

export interface CounterReport {
  readonly counters: readonly RuleCounter[];
  readonly warnings: readonly string[];
}

/** The header fields of a packet that a filter has logged. A field is null if the packet does not have it. */
export interface PacketHeaders {
  readonly time: number;
  readonly direction: 'in' | 'out';
  readonly ether_type: number;
  readonly source_mac: string | null;
  readonly source: string | null;
  readonly destination: string | null;
  readonly ip_protocol: number | null;
  readonly source_port: number | null;
  readonly destination_port: number | null;
  readonly icmp_type: number | null;
}

export interface DroppedPacket extends PacketHeaders, Pick<RuleCounter, 'nic' | 'group' | 'rule'> {}

export interface DropReport {
  readonly packets: readonly DroppedPacket[];
  readonly cursor: string;
  /** Whether at least one NIC is being watched. */
  readonly watching: boolean;
  readonly warnings: readonly string[];
}
