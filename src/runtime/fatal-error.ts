/**
 * Chooses the agent's exit status after a fatal error. The keeper keeps restarting an agent whose disk is
 * full, because space may be freed, but gives up on one whose disk is broken (see restart-policy.ts).
 */
import { UnknownLevel } from '../config/levels.ts';
import { isDiskFull } from '../drivers/process/data-reserve.ts';
import { disk_full_status, fatal_status, unknown_level_status } from './restart-policy.ts';

export { isDiskFull };

/** The status for `env.fatal`. */
export function fatalStatus(cause: unknown): number {
  return endStatus(cause) ?? fatal_status;
}

/** Returns the exit status for a cause that an administrator can fix, or null for any other cause. */
export function endStatus(cause: unknown): number | null {
  if (cause instanceof UnknownLevel) return unknown_level_status;
  return isDiskFull(cause) ? disk_full_status : null;
}
