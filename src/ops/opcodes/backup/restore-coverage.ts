/**
 * Keeps an instance that is re-created from a backup in its backup schedules and replication rules. The
 * functions are pure.
 */

import type { StateView } from '../../../config/api.ts';
import { covers, schedulesOf } from '../../../config/backups/backup-coverage.ts';
import { isControlTag, isPolicyTag } from '../../members/setting-rules.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';

/**
 * Returns the tags of a re-created instance. The tags by which schedules and rules select instances come from
 * the newest backup, even if an older backup is restored.
 * @param is_member Whether a member of a project (a tenant's user) restores it. A member must not get back a
 * tag that an administrator has removed since.
 */
export function recreatedTags(
  state: StateView,
  { settings: { tags }, latest_tags = tags }: Pick<StoredBackup, 'settings' | 'latest_tags'>,
  is_member: boolean,
): readonly string[] {
  const selects = (tag: string): boolean => isControlTag(state, tag) && !isPolicyTag(state, tag);
  const kept = is_member ? tags.filter((tag) => !selects(tag)) : tags;
  return [...new Set([...kept, ...latest_tags.filter(selects)])];
}

/**
 * Returns a warning if the backup target has schedules but none of them covers the restored instance, and
 * otherwise null. This can happen because a schedule may select by node group, which a backup does not
 * record.
 */
export function unscheduledWarning(state: StateView, uuid: string, target: string): string | null {
  const instance = state.get('instances', uuid);
  const schedules = schedulesOf(state, target).filter(
    ({ project }) => project === undefined || project === instance?.project,
  );
  if (instance === undefined || schedules.length === 0) return null;
  if (schedules.some((schedule) => covers(state, schedule, instance))) return null;
  return `no backup schedule of target ${target} covers ${instance.name}, so it is not backed up there automatically`;
}
