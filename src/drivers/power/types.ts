/** The driver interface for rebooting hosts and out-of-band power control. */
import type { Bmc } from '../../config/nodes/tables.ts';

export type OobCommand = 'power-on' | 'power-off' | 'power-cycle' | 'power-status' | 'health';

export const oob_health_states = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const;

/** Of `power-status`, of `health`, and of the commands that have nothing to say. */
export type OobPayload =
  | { readonly powered: boolean }
  | readonly (readonly [string, (typeof oob_health_states)[number]])[]
  | null;

/** Where Debian installs the programs that each protocol needs. The first is its fence agent. */
export const bmc_programs = {
  ipmi: ['/usr/sbin/fence_ipmilan', '/usr/bin/ipmitool'],
  redfish: ['/usr/sbin/fence_redfish'],
} as const;

/** A BMC as the state holds it, but with its password in the clear. */
export type BmcLogin = Bmc;

/** No error of it contains the password. */
export interface BmcDriver {
  /**
   * Logs in to a BMC that is about to be set, and adds what later calls need: its IP address, and its cipher
   * suite or system.
   * @throws DriverError unless it tells whether its host has power
   */
  discover(given: Omit<BmcLogin, 'ip'>): Promise<{ readonly bmc: BmcLogin; readonly powered: boolean }>;
  /**
   * Carries out a command of Ganeti's out-of-band interface.
   * @throws DriverError unless the outcome is certain
   */
  run(bmc: BmcLogin, command: OobCommand, timeout_ms: number): Promise<OobPayload>;
}

export interface PowerDriver {
  /** Absent on a simulated host. */
  readonly bmc?: BmcDriver;
  /**
   * Runs the operator's program that reboots this host, `PROGRAM NODE`. The host may be gone before this
   * resolves.
   * @param hard `PROGRAM NODE hard`: at once, whatever runs there
   */
  reboot(node: string, hard: boolean): Promise<void>;
  /**
   * Runs the program that switches this host off, `PROGRAM NODE`. The host may be gone before this resolves.
   */
  powerOff(node: string): Promise<void>;
  /**
   * Runs Ganeti's out-of-band program, `PROGRAM COMMAND NODE`, for another host, and reads what it says.
   * @throws DriverError when it fails, takes longer than `timeout_ms`, or says what Ganeti's interface does
   * not know
   */
  outOfBand(program: string, command: OobCommand, node: string, timeout_ms: number): Promise<OobPayload>;
  /**
   * Runs `PROGRAM power-status NODE`. Rejects, within 10 s, unless it answers whether that host has power.
   */
  isPowered(program: string, node: string): Promise<boolean>;
}
