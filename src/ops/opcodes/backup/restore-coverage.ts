/** Keeps an instance that is re-created from a backup in its backup schedules and replication rules. Pure. */

import type { StateView } from '../../../config/api.ts';
import { covers, schedulesOf } from '../../../config/backups/backup-coverage.ts';
import { isControlTag, isPolicyTag } from '../../members/setting-rules.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';

/**
 * The tags that schedules and rules go by come from the newest backup, even if an older one is restored.
 * @param is_member a member must not get back a tag that an administrator has removed since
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
 * A schedule may also go by the node group, which a backup does not record. Null if there is nothing to warn
 * of.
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
