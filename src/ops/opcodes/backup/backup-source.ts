/** The conditions that an instance must meet for a backup, or for a recovery point at another site. */

import type { StateView } from '../../../config/api.ts';
import { disksOf } from '../../../config/copies/survivors.ts';
import { unfitSource } from '../../../config/ha/good-replica.ts';
import { max_backup_disk_mib } from '../../verbs/backup-verbs.ts';
import { instanceFacts, needInstance } from '../common/lookup.ts';

/** Returns why the instance's disks cannot be backed up now, or null if they can. */
export function unfitForBackup(state: StateView, uuid: string): string | null {
  const { node_name, node_offline } = instanceFacts(state, uuid);
  const instance = needInstance(state, uuid);
  const too_large = disksOf(state, instance).findIndex(({ size }) => size > max_backup_disk_mib);
  if (too_large >= 0)
    return `disk ${too_large} is too large, because a backup holds disks of at most ${max_backup_disk_mib >> 20} TiB`;
  return node_offline ? `node ${node_name} is marked offline` : unfitSource(state, instance);
}
