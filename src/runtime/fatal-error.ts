/**
 * Chooses the agent's exit status after a fatal error. The status tells the keeper (the supervisor process)
 * whether an administrator can fix the cause, as with a full disk (see restart-policy.ts).
 */

import { UnknownLevel } from '../config/levels.ts';
import { isDiskFull } from '../errors/disk-full.ts';
import { disk_full_status, fatal_status, unknown_level_status } from './restart-policy.ts';

/** Returns the exit status that `env.fatal` uses for this cause. */
export function fatalStatus(cause: unknown): number {
  return endStatus(cause) ?? fatal_status;
}

/** Returns the exit status for a cause that an administrator can fix, or null for any other cause. */
export function endStatus(cause: unknown): number | null {
  if (cause instanceof UnknownLevel) return unknown_level_status;
  return isDiskFull(cause) ? disk_full_status : null;
}
