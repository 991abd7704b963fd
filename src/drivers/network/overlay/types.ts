/**
 * The types that describe a private network to a host, apart from the NICs in it. A private network connects
 * guests across hosts through a VXLAN tunnel.
 */

/**
 * A port forward. Connections to `port` of the master IP, the cluster's address that follows the leader, go
 * to an IPv4 address in the network.
 */
export interface PortForward {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  readonly address: string;
  readonly target_port: number;
}

export interface OverlayPlan {
  readonly vni: number;
  readonly nat: boolean;
  /** The uuid of this host's node. */
  readonly node: string;
  /** The tunnel address of every node, by its uuid. */
  readonly endpoints: Readonly<Record<string, string>>;
  readonly forwards: readonly PortForward[];
  /**
   * The UUID of the node that holds the master IP, and so receives the forwarded connections. It is null if
   * that is unknown, or if there are no forwards.
   */
  readonly forwarder: string | null;
  /**
   * IPv4 addresses and prefixes that guests must not reach through NAT. The host adds those that it finds
   * itself.
   */
  readonly blocked: readonly string[];
  /** The names or addresses of the storage servers in the cluster's configuration. */
  readonly storage_hosts: readonly string[];
}

/** What every host needs while the cluster has a private network, even if none of its guests uses one. */
export interface HostPlan {
  /** This host's tunnel address. */
  readonly endpoint: string;
  /** The tunnel addresses of all nodes. */
  readonly endpoints: readonly string[];
  /** The host's settings for NAT and port forwards, or null if no network has either. */
  readonly translation: HostTranslation | null;
}

export interface HostTranslation {
  /** The primary and secondary IPv4 addresses of all nodes. */
  readonly node_addresses: readonly string[];
  /** Null unless the master IP is an IPv4 address. */
  readonly master_ip: string | null;
  readonly forwards: readonly (Pick<PortForward, 'protocol' | 'port'> & { readonly vni: number })[];
}

/** Sets up the host's own namespace for private networks. Calls must not overlap. */
export interface HostService {
  /**
   * Rejects if the tunnels cannot be protected. Null removes everything, including what an earlier agent
   * left.
   */
  apply(plan: HostPlan | null): Promise<void>;
  /**
   * Restores any settings that were lost. It is called every two seconds. Returns a sentence about the repair
   * or about a lasting problem, or null if there is nothing to report.
   */
  repair(): Promise<string | null>;
}
