/**
 * The driver interface for the master IP, an address that moves to whichever node is the cluster's leader.
 */

export interface MasterIpParams {
  readonly netdev: string;
  readonly ip: string;
  /** Prefix length. */
  readonly netmask: number;
  readonly family: 4 | 6;
  /** The path of the operator's script, or '' for the built-in script. */
  readonly script: string;
}

/** The state of the master IP's interface, which shows whether this host could serve the address. */
export interface NetdevState {
  /** Why the interface has no connectivity, or '' if no problem was found. */
  readonly problem: string;
  readonly is_missing?: true;
  /** Set for a bridge without any uplink, which may be meant for this host alone. */
  readonly may_be_intended?: true;
  readonly addresses: readonly string[];
  /** Present if the operator's script cannot be run. */
  readonly script_problem?: string;
}

export interface MasterIpDriver {
  /**
   * Runs the script with `start`. If `signal` aborts it, the call rejects, and the address may have been
   * added anyway.
   */
  start(params: MasterIpParams, signal?: AbortSignal): Promise<void>;
  /**
   * Runs the script with `stop`. If the script fails or hangs, the address is removed directly, and the call
   * then rejects with a message that says so.
   */
  stop(params: MasterIpParams): Promise<void>;
  /** Whether the address is on this host. */
  holds(params: MasterIpParams): Promise<boolean>;
  /** Simulated hosts have no interfaces, so their driver lacks this. */
  readonly watch?: MasterIpWatch;
}

/** The checks that are repeated all the time. They cost little while the host's interfaces do not change. */
export interface MasterIpWatch {
  holds(params: MasterIpParams): Promise<boolean>;
  /** Checks the interface and the script without changing anything. */
  inspect(params: MasterIpParams): Promise<NetdevState>;
}
