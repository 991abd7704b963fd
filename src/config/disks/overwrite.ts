/** Prevents the use of disks that a rollback or a restore has not finished writing. */

import type { Instance } from '../model.ts';

/** Why the instance may not be started or copied; null if its disks are complete. */
export function halfWritten({
  name,
  overwritten_by,
}: Pick<Instance, 'name' | 'overwritten_by'>): string | null {
  if (overwritten_by === undefined) return null;
  return `the disks of instance ${name} are incomplete, because ${overwritten_by} has not finished; roll back to a snapshot, restore a backup, or reinstall the instance`;
}
