/** The driver interface for the master IP address. */

export interface MasterIpParams {
  readonly netdev: string;
  readonly ip: string;
  /** Prefix length. */
  readonly netmask: number;
  readonly family: 4 | 6;
  /** Operator's script, or '' for the built-in one. */
  readonly script: string;
}

/** Whether this host could serve the address. */
export interface NetdevState {
  /** Why the interface leads nowhere; '' if nothing is known against it. */
  readonly problem: string;
  readonly is_missing?: true;
  /** A bridge without any uplink may be meant for this host alone. */
  readonly may_be_intended?: true;
  readonly addresses: readonly string[];
  /** Present if the operator's script cannot be run. */
  readonly script_problem?: string;
}

export interface MasterIpDriver {
  /** Runs the script with `start`. Ended by `signal` it rejects; the address may be up then. */
  start(params: MasterIpParams, signal?: AbortSignal): Promise<void>;
  /**
   * Runs the script with `stop`; if it fails or hangs, removes the address directly and rejects afterwards,
   * saying so.
   */
  stop(params: MasterIpParams): Promise<void>;
  /** Whether the address is on this host. */
  holds(params: MasterIpParams): Promise<boolean>;
  /** Changes nothing. Simulated hosts have no interfaces, and lack it. */
  inspect?(params: MasterIpParams): Promise<NetdevState>;
}
