/** Checks that this host has a complete export, before the instance is removed in its favor. */

import type { Place } from '../../../config/copies/rule.ts';
import type { InstanceBackup } from '../../../ops/verbs/export-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import type { ActionWorld } from '../../base/steps/types.ts';

/** Returns the rest of a sentence that begins with the export's name, or null if the export is complete. */
export async function exportProblem(
  { drivers: { backup: store } }: Pick<ActionWorld, 'drivers'>,
  { name, disks, time }: Extract<Place, { kind: 'export' }>,
): Promise<string | null> {
  const text = await store.describe(name);
  if (text === null) return 'is missing';
  const backup = JSON.parse(text) as InstanceBackup;
  if (backup.time !== (time ?? backup.time)) return 'was replaced by another export';
  for (const [at, uuid] of disks.entries()) {
    const disk = backup.disks.find((each) => each.uuid === uuid);
    const size_bytes = disk && (await store.dumpSize(String(store.imageOf(name, uuid, true)[1])));
    if (disk === undefined || typeof size_bytes !== 'number') return `lacks disk ${at}`;
    if (size_bytes < (disk.dump_bytes ?? disk.size * bytes_per_mib)) return `has only a part of disk ${at}`;
  }
  return null;
}
