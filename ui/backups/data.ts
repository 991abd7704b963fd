import type { Retention } from '../../src/config/backups/backup-schedule.ts';
import type { Doubt } from '../../src/config/copies/doubt-marks.ts';
import type { Action } from '../actions/action.ts';
import { get, path } from '../api/client.ts';
import { type ClusterEvent, jobHasEnded, jobHasOpcode } from '../api/events.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { hasRights, isMember, may, read_all } from '../api/session.ts';
import type { BackupRef } from '../instances/backup-actions.ts';
import type { Target } from './target-actions.ts';

export interface Backup extends BackupRef {
  readonly project?: string | null;
  readonly removed: boolean;
  readonly renamed_to: string | null;
  readonly kind: string;
  readonly size_bytes: number;
  readonly problem: string | null;
  readonly doubt?: Doubt | null;
  readonly verified: { readonly time: number; readonly error: string | null } | null;
}

export interface Backups {
  readonly backups: readonly Backup[];
  readonly targets: readonly {
    readonly name: string;
    readonly error: string | null;
    readonly reserved?: boolean;
  }[];
}

export interface Schedule extends Readonly<Record<`keep_${keyof Retention}`, number>> {
  readonly name: string;
  readonly target: string;
  readonly project: string | null;
  /** Five cron fields. */
  readonly at: string;
  readonly when: string;
  readonly timezone: string;
  readonly tags: readonly string[];
  readonly groups: readonly string[];
  readonly instances: readonly string[];
  readonly keep: string;
  readonly parallel: number;
  readonly paused: boolean;
  readonly next_run: number | null;
  readonly last_job: number | null;
  readonly last_status: string;
}

const on = (event: ClusterEvent): boolean =>
  jobHasEnded(event) && jobHasOpcode(event, /BACKUP_|INSTANCE_REMOVE|INSTANCE_RENAME/);
const useUrl = <T>(url: string): Resource<T> => useResource(url, () => get<T>(url), { on });

/**
 * Shows a backup under its instance's present name. The API lists it under the name that the instance had at
 * the time.
 */
function underPresentName(backup: Backup): Backup {
  const { instance, renamed_to, other_instance } = backup;
  return renamed_to && !other_instance ? { ...backup, instance: renamed_to, former_name: instance } : backup;
}

async function loadBackups(instance: string): Promise<Backups> {
  const { backups, targets } = await get<Backups>(path`/skein/v1/backups?instance=${instance}`);
  return { backups: backups.map(underPresentName), targets };
}

export const useBackups = (instance = ''): Resource<Backups> =>
  useResource(`backups of ${instance}`, () => loadBackups(instance), { on });
export const useTargets = (): Resource<readonly Target[]> => useUrl('/skein/v1/backup-targets');
/**
 * Returns the names of the backup targets. The list is empty for a project member, who cannot list targets
 * and gets them from the project.
 */
export const useTargetNames = (): readonly string[] =>
  useResource(
    'target names',
    async () => (may('cluster', 'read') ? get<Target[]>('/skein/v1/backup-targets') : []),
    { on },
  ).data?.map(({ name }) => name) ?? [];
export const useSchedules = (): Resource<readonly Schedule[]> => useUrl('/skein/v1/backup-schedules');

export const maySeeSchedules = (): boolean => hasRights(read_all) || isMember('viewer');

/**
 * Adds the project to an action's opcodes if the backup's instance no longer exists, because a member must
 * then name it.
 */
export function byRole(action: Action, { removed, project }: Backup): Action {
  return removed
    ? { ...action, jobs: action.jobs.map((ops) => ops.map((op) => ({ ...op, project }))) }
    : action;
}
