/**
 * With which status an agent ends after a failure that it cannot live with: the keeper treats a full disk, which ends
 * some day, other than a broken one, which does not. Pure. The keeper's side is keeper/restart-policy.ts.
 */
import { UnknownLevel } from '../config/levels.ts';
import { isDiskFull } from '../drivers/process/data-reserve.ts';
import { disk_full_status, fatal_status, unknown_level_status } from './restart-policy.ts';

export { isDiskFull };

/** The status for `env.fatal`. */
export function fatalStatus(cause: unknown): number {
  return endStatus(cause) ?? fatal_status;
}

/** The status for what a person mends some day; null: it is nothing of that kind. */
export function endStatus(cause: unknown): number | null {
  if (cause instanceof UnknownLevel) return unknown_level_status;
  return isDiskFull(cause) ? disk_full_status : null;
}
