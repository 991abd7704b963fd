/** What the agent tells the relay (relay-main.ts), as JSON in its only argument. */
export interface RelayPlan {
  /** The command line of the storage daemon. */
  readonly argv: readonly string[];
  /** The socket for the guest's QEMU. */
  readonly socket: string;
  readonly daemon_socket: string;
  /** The daemon writes this file when its exports are ready. */
  readonly pid_file: string;
  /** The relay writes the first failure here before QEMU learns of it. */
  readonly failure_file: string;
  /** How long requests may be pending on a connection while none of them is answered. */
  readonly timeout_ms: number;
}
