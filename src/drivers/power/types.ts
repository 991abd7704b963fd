/** The driver interface for rebooting hosts and out-of-band power control. */
import type { Bmc } from '../../config/nodes/tables.ts';

export type OobCommand = 'power-on' | 'power-off' | 'power-cycle' | 'power-status' | 'health';

export const oob_health_states = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const;

/**
 * The result of an out-of-band command: the power state for `power-status`, a list of items for `health`, and
 * null for the other commands.
 */
export type OobPayload =
  | { readonly powered: boolean }
  | readonly (readonly [string, (typeof oob_health_states)[number]])[]
  | null;

/** Where Debian installs the programs that each protocol needs. The first is its fence agent. */
export const bmc_programs = {
  ipmi: ['/usr/sbin/fence_ipmilan', '/usr/bin/ipmitool'],
  redfish: ['/usr/sbin/fence_redfish'],
} as const;

/** A BMC's settings as in the cluster state, but with the password decrypted. */
export type BmcLogin = Bmc;

/** Controls a BMC. Its errors never contain the password. */
export interface BmcDriver {
  /**
   * Logs in to a BMC that is about to be configured, and adds what later calls need: its IP address, and its
   * IPMI cipher suite or Redfish system.
   * @throws DriverError unless the BMC reports whether its host has power
   */
  discover(given: Omit<BmcLogin, 'ip'>): Promise<{ readonly bmc: BmcLogin; readonly powered: boolean }>;
  /**
   * Carries out a command of Ganeti's out-of-band interface.
   * @throws DriverError unless the outcome is certain
   */
  run(bmc: BmcLogin, command: OobCommand, timeout_ms: number): Promise<OobPayload>;
}

export interface PowerDriver {
  /** Controls the BMCs (management controllers) of other hosts. Undefined on a simulated host. */
  readonly bmc?: BmcDriver;
  /**
   * Runs the operator's program that reboots this host, as `PROGRAM NODE`. The host may go down before this
   * resolves.
   * @param hard If true, it runs `PROGRAM NODE hard`, which reboots at once, whatever is running on the host.
   */
  reboot(node: string, hard: boolean): Promise<void>;
  /**
   * Runs the program that switches this host off, `PROGRAM NODE`. The host may be gone before this resolves.
   */
  powerOff(node: string): Promise<void>;
  /**
   * Runs Ganeti's out-of-band program for another host, as `PROGRAM COMMAND NODE`, and parses its output.
   * @throws DriverError if it fails, takes longer than `timeout_ms`, or prints something that Ganeti's
   * interface does not define
   */
  outOfBand(program: string, command: OobCommand, node: string, timeout_ms: number): Promise<OobPayload>;
  /**
   * Runs `PROGRAM power-status NODE`. Rejects, within 10 s, unless it answers whether that host has power.
   */
  isPowered(program: string, node: string): Promise<boolean>;
}
