/**
 * Types for the problems that a host's health checks (probes) find (docs/internals/probes.md). Nodes send
 * them with their lease renewals, outside of the Raft log.
 */

export const host_problem_kinds = [
  'start-check-failing',
  'path-failing',
  'host-changed',
  'directory-nearly-full',
  'work-stalled',
  'writes-at-risk',
  'data-directory-restored',
  'service-failing',
  'hardware-failing',
  'bmc-unusable',
] as const;

export type HostProblemKind = (typeof host_problem_kinds)[number];

export interface HostProblem {
  /** The ID is unique on its node, and stays the same while the problem lasts. */
  readonly id: string;
  readonly kind: HostProblemKind;
  /** `cluster verify` and `host check` fail on a critical problem. */
  readonly severity: 'warning' | 'critical';
  /**
   * The cause. It continues a sentence that begins with the node's name: `cannot reach TCP port 1822 of n2`.
   */
  readonly text: string;
  /** What to do, as a sentence. */
  readonly remedy: string;
  /** The UUID of the node at the other end of a path. The problem is not shown while that node is down. */
  readonly peer?: string;
  /**
   * The network that the failing path uses. If that whole network has failed between the two nodes, both
   * failures are shown as one problem.
   */
  readonly over?: 'primary' | 'secondary';
  /**
   * The network that has failed, and the UUIDs of the nodes whose agents can be reached only over the other
   * network.
   */
  readonly network?: { readonly name: 'primary' | 'secondary'; readonly peers: readonly string[] };
  /**
   * The problem is only advice, and nothing has failed. It is listed as `network-unused`.
   */
  readonly is_hint?: true;
  /**
   * The agents are connected although this path fails, for example because the peer opened the connection.
   */
  readonly is_bypassed?: true;
  /** If set, a failover prefers other nodes to this one as its destination. */
  readonly avoid?: true;
  /** The UUIDs of networks in which guests on this node cannot reach all others. */
  readonly cuts_off?: readonly string[];
  /**
   * The key of a requirement that this node does not meet, and why. Guests with that requirement cannot start
   * here.
   */
  readonly unmet?: { readonly key: string; readonly reason: string };
  /**
   * The fault is on this host, so automatic repair migrates away the running guests that `unmet` or
   * `cuts_off` affects.
   */
  readonly repels_guests?: true;
  /** The host's inspection finds this too, under an error code that scripts may rely on. */
  readonly has_verify_check?: true;
}

/**
 * A bridge that has reached the other nodes before, and no longer does although they still reach each other.
 */
export interface LostBridge {
  readonly bridge: string;
  /** A clause, such as `bridge "br1" is down`. */
  readonly reason: string;
  /**
   * If false, the fault may affect only the host's own frames and not those of guests, for example because of
   * a firewall or because they have no VLAN tag.
   */
  readonly is_certain: boolean;
  /** The VLANs of the bridge, as `BRIDGE:VLAN`, that work although its untagged frames are lost. */
  readonly spared?: readonly string[];
}

/** What a check on request has found out about one bridge or VLAN of a host. */
export interface BridgeResult {
  readonly bridge: string;
  readonly state: 'works' | 'fails' | 'unknown';
  /** A clause that says what fails, or why the check cannot tell. It is empty if the bridge works. */
  readonly reason: string;
}

/** The faults that a host has detected in the networks of its guests. */
export interface GuestNetworkFaults {
  readonly lost: readonly LostBridge[];
  /** The bridges that have never reached the other nodes, although those reach each other. */
  readonly unreached: readonly string[];
  /**
   * Present while this host alone has lost the primary network. It lists the bridges that still reach other
   * nodes.
   */
  readonly working_without_primary?: readonly string[];
}

export interface ProbeReport {
  /** Undefined if there are no faults. */
  readonly guest_networks?: GuestNetworkFaults;
  readonly problems: readonly HostProblem[];
  /**
   * Maps the name of each probe to the host's wall-clock time of its last result, or to null if it has no
   * current result.
   */
  readonly checked: Readonly<Record<string, number | null>>;
}

/** The name of the probe that finds out which guests could start on its host. */
export const start_checks = 'start checks';

/**
 * Returns whether the problem means that the Skein agent (the daemon) of its node has no connection to the
 * agent of its `peer`.
 */
export const cutsAgents = ({ id, is_bypassed }: HostProblem): boolean =>
  id.startsWith('agent-port/') && !is_bypassed;
