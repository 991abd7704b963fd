/**
 * The types for the services (DHCP, DNS and tunnels) that a host provides to a guest network that has DHCP or
 * is private. Each such network has a namespace on the host.
 */

import type { NetworkNamespace } from '../namespace.ts';
import type { OverlayPlan } from '../overlay/types.ts';
import type { NicNetwork } from '../types.ts';

/** The bridge in a network's namespace. The NICs of local guests are connected to it. */
export const lan_bridge = 'lan';
/** That bridge's MAC address, which is the same on every host. Its frames never leave the host. */
export const service_mac = '02:53:4b:00:00:01';
/**
 * Where guests find DHCP and DNS if their network is not private. On a private network, they use the gateway.
 */
export const service_ipv4 = '169.254.53.53';
export const service_ipv6 = 'fd53:4b00::53';
export const service_link_local = 'fe80::53';

/** A NIC in the network, anywhere in the cluster. */
export interface NetworkMember {
  readonly instance_name: string;
  readonly mac: string;
  readonly addresses: readonly string[];
  /** The uuid of the node that owns its instance. */
  readonly node: string;
  /** True if this host owns the NIC's instance, or is the target of its migration. */
  readonly is_local: boolean;
  /**
   * True if a change of the instance's NICs is pending, so that the configuration has several versions of
   * them. `addresses` are then those of the oldest version.
   */
  readonly has_pending_change?: true;
}

export interface DhcpPlan {
  /** An empty list means the host's own name servers. */
  readonly dns_servers: readonly string[];
  /** True if the host's own name servers are never asked. */
  readonly isolated?: true;
  readonly dns_domain: string;
  /** The gateways that no guest gets as its default route. */
  readonly no_route?: readonly ('gateway' | 'gateway6')[];
  /**
   * The MAC addresses of the local NICs that must not get the gateway or the name server, because their
   * guests get them from another network.
   */
  readonly withheld?: Readonly<Record<'gateway' | 'name_server', readonly string[]>>;
}

export interface NetworkPlan extends Omit<NicNetwork, 'mac_prefix' | 'tags'> {
  /**
   * The MTU that is announced to guests, or null if none is configured. A private network always has an MTU.
   */
  readonly mtu: number | null;
  /** How this host's node group is connected to the network. */
  readonly mode: string;
  readonly link: string;
  readonly members: readonly NetworkMember[];
  readonly dhcp?: DhcpPlan;
  readonly overlay?: OverlayPlan;
}

/** The namespace and the directory in which this host serves a network. */
export interface NetworkSite {
  readonly uuid: string;
  /**
   * It has `lo` and {@link lan_bridge}, which are up. The bridge has no address until a service gives it one.
   */
  readonly namespace: NetworkNamespace;
  /** A directory for the services' files, which is removed with the namespace. */
  readonly dir: string;
}

/**
 * A service's calls for one network never overlap. The agent may have died at any point of an earlier call.
 */
export interface NetworkService {
  /**
   * Makes the host match the plan, which may also mean turning the service off. It must not interrupt
   * traffic.
   * @param previous the plan that this agent applied last, or null if the host's state is unknown
   */
  apply(site: NetworkSite, plan: NetworkPlan, previous: NetworkPlan | null): Promise<void>;
  /**
   * Restores any settings that were lost, and returns a sentence about the repair, or null. It is called
   * every two seconds, so it must be cheap.
   */
  repair(site: NetworkSite, plan: NetworkPlan): Promise<string | null>;
  /**
   * Removes the parts of the service that would not disappear at once with the namespace. The namespace may
   * already be gone.
   */
  remove(site: NetworkSite): Promise<void>;
}
