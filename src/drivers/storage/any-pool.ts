/**
 * A disk template is available while any of its pools is, so that a failed pool affects only its own disks.
 */
import type { Capabilities } from '../types.ts';

/**
 * Resolves with the first result that is available, without waiting for a pool that hangs. If there is none,
 * it resolves with that of the first check.
 */
export function anyAvailable(checks: readonly Promise<Capabilities>[]): Promise<Capabilities> {
  const successes = checks.map(async (check) => {
    const found = await check;
    if (!found.available) throw new Error(found.reason);
    return found;
  });
  return Promise.any(successes).catch(() => checks[0]!);
}
