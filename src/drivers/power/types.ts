/** The driver interface for rebooting hosts and out-of-band power control. */

export type OobCommand = 'power-on' | 'power-off' | 'power-cycle' | 'power-status' | 'health';

export const oob_health_states = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const;

/** Of `power-status`, of `health`, and of the commands that have nothing to say. */
export type OobPayload =
  | { readonly powered: boolean }
  | readonly (readonly [string, (typeof oob_health_states)[number]])[]
  | null;

export interface PowerDriver {
  /**
   * Runs the operator's program that reboots this host, `PROGRAM NODE`. The host may be gone before this resolves.
   * @param hard `PROGRAM NODE hard`: at once, whatever runs there
   */
  reboot(node: string, hard: boolean): Promise<void>;
  /** Runs the program that switches this host off, `PROGRAM NODE`. The host may be gone before this resolves. */
  powerOff(node: string): Promise<void>;
  /**
   * Runs Ganeti's out-of-band program, `PROGRAM COMMAND NODE`, for another host, and reads what it says.
   * @throws DriverError when it fails, takes longer than `timeout_ms`, or says what Ganeti's interface does not know
   */
  outOfBand(program: string, command: OobCommand, node: string, timeout_ms: number): Promise<OobPayload>;
  /** Runs `PROGRAM power-status NODE`. Rejects, within 10 s, unless it answers whether that host has power. */
  isPowered(program: string, node: string): Promise<boolean>;
}
