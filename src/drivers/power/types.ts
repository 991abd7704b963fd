/** The driver interface for rebooting hosts and out-of-band power control. */
import type { Bmc } from '../../config/nodes/tables.ts';

export type PowerAction = 'power-on' | 'power-off' | 'power-cycle';
export type OobCommand = PowerAction | 'power-status' | 'health';

export const oob_health_states = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const;

export type HealthState = (typeof oob_health_states)[number];

/**
 * The result of an out-of-band command: the power state for `power-status`, a list of items for `health`, and
 * null for the other commands.
 */
export type OobPayload = { readonly powered: boolean } | readonly (readonly [string, HealthState])[] | null;

/** Where Debian installs the programs that each protocol needs. */
export const bmc_programs = { ipmi: ['/usr/bin/ipmitool'], redfish: [] } as const;

/** A BMC's settings as in the cluster state, but with the password decrypted. */
export type BmcLogin = Bmc;

/**
 * Why a request to a BMC has failed, if that says what to do next. Another host may reach a BMC that is
 * `unreachable`, one that is `busy` may answer later, and another `cipher` suite may work. A refused `login`
 * must not be repeated soon, because BMCs lock the account.
 */
export type BmcTrouble = 'unreachable' | 'busy' | 'cipher' | 'login';

export const troubleOf = (error: unknown): BmcTrouble | null =>
  (error as { readonly trouble?: BmcTrouble } | null)?.trouble ?? null;

/** A login that has stalled cannot be told from one whose cipher suite was refused. */
export const isUnreached = (error: unknown): boolean =>
  troubleOf(error) === 'unreachable' || troubleOf(error) === 'cipher';

export interface Sensor {
  readonly name: string;
  readonly state: HealthState;
  /** The reading, such as `Failure detected` or `91 degrees C`. It may be empty. */
  readonly detail: string;
  /** This entry stands for sensors that could not be read. */
  readonly is_unread?: true;
}

/**
 * Controls a BMC. Each method waits for a busy BMC, and throws a DriverError unless the outcome is certain.
 * The errors never contain the password.
 */
export interface BmcDriver {
  /**
   * Logs in to a BMC that is about to be configured, and adds what later calls need: its IP address, and its
   * IPMI cipher suite or Redfish system.
   */
  discover(given: Omit<BmcLogin, 'ip'>): Promise<{ readonly bmc: BmcLogin; readonly powered: boolean }>;
  isPowered(bmc: BmcLogin, timeout_ms: number): Promise<boolean>;
  /** Resolves when the BMC reports the new state. A power cycle can take three times the timeout. */
  act(bmc: BmcLogin, action: PowerAction, timeout_ms: number): Promise<void>;
  /** Resolves with the host's system UUID in the BMC's own byte order, or with '' if the BMC has none. */
  systemUuid(bmc: BmcLogin, timeout_ms: number): Promise<string>;
  /** Resolves with the serial numbers of the host and its board. */
  serials(bmc: BmcLogin, timeout_ms: number): Promise<readonly string[]>;
  sensors(bmc: BmcLogin, timeout_ms: number): Promise<readonly Sensor[]>;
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
