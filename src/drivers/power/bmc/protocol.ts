/** What the driver needs from each protocol of a BMC (a server's management controller). */
import { DriverError } from '../../types.ts';
import type { BmcLogin, BmcTrouble, Sensor } from '../types.ts';

/** IPMI knows only `on` and `off`. */
export type PowerState = 'on' | 'off' | 'powering-on' | 'powering-off';

/** Each method makes a single attempt, and rejects unless the BMC has answered clearly. */
export interface BmcProtocol {
  powerState(bmc: BmcLogin, timeout_ms: number): Promise<PowerState>;
  /** Resolves when the BMC has accepted the command, which does not mean that it was carried out. */
  sendPower(bmc: BmcLogin, wanted: 'on' | 'off', timeout_ms: number): Promise<void>;
  /** Resolves with '' if the BMC does not have the host's system UUID. */
  systemUuid(bmc: BmcLogin, timeout_ms: number): Promise<string>;
  serials(bmc: BmcLogin, timeout_ms: number): Promise<readonly string[]>;
  sensors(bmc: BmcLogin, timeout_ms: number): Promise<readonly Sensor[]>;
}

export function bmcError(trouble: BmcTrouble, message: string, hint = ''): DriverError {
  return Object.assign(new DriverError('failed', message, hint), { trouble });
}
