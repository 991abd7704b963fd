/** The query fields of backup schedules. */

import type { StateView } from '../../../../config/api.ts';
import { covers } from '../../../../config/backups/backup-coverage.ts';
import { type BackupSchedule, retention_rules } from '../../../../config/backups/backup-schedule.ts';
import { jobKey } from '../../../../config/keys.ts';
import { calendarText } from '../../../../ops/opcodes/schedule/calendar-text.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

export interface ScheduleRow extends BackupSchedule {
  readonly state: Pick<StateView, 'get' | 'list'>;
}

const groupNames = ({ state, groups }: ScheduleRow): readonly string[] =>
  groups.map((uuid) => state.get('groups', uuid)?.name ?? uuid);

function selection(row: ScheduleRow): string {
  const parts = [...row.tags.map((tag) => `tag=${tag}`), ...groupNames(row).map((name) => `group=${name}`)];
  return parts.join(',') || 'all';
}

const retention = ({ keep }: ScheduleRow): string =>
  retention_rules.flatMap((rule) => (keep[rule] > 0 ? [`${rule}=${keep[rule]}`] : [])).join(',') || 'all';

const instanceNames = (row: ScheduleRow): readonly string[] =>
  row.state
    .list('instances')
    .flatMap((instance) => (covers(row.state, row, instance) ? [instance.name] : []))
    .sort();

const lastStatus = ({ state, last_run }: ScheduleRow): string =>
  last_run === null ? '-' : (state.get('jobs', jobKey(last_run.job))?.status ?? 'archived');

export const schedule_fields: readonly Field<ScheduleRow>[] = [
  field('name', 'Schedule', 'text', 'Name', ({ name }) => name),
  projectField(({ project }) => project),
  field('target', 'Target', 'text', 'Backup target', ({ target }) => target),
  field('at', 'At', 'text', 'When it runs, as cron fields', ({ cron }) => cron),
  field('when', 'When', 'text', 'When it runs, in words and with its time zone', calendarText),
  field(
    'timezone',
    'TimeZone',
    'text',
    'Time zone of its times and its retention',
    ({ timezone }) => timezone,
  ),
  field('selection', 'Covers', 'text', 'The tags and node groups that choose its instances', selection),
  field('tags', 'Tags', 'other', 'Tags that choose its instances', ({ tags }) => tags),
  field('groups', 'Groups', 'other', 'Node groups that choose its instances', groupNames),
  field('instances', 'Instances', 'other', 'Instances that it covers now', instanceNames),
  field('keep', 'Keeps', 'text', 'Retention', retention),
  ...retention_rules.map(
    (rule): Field<ScheduleRow> =>
      field(
        `keep_${rule}`,
        `Keep/${rule}`,
        'number',
        `The count of --keep-${rule}`,
        ({ keep }) => keep[rule],
      ),
  ),
  field('parallel', 'Parallel', 'number', 'Number of backups that run at a time', ({ parallel }) => parallel),
  field('paused', 'Paused', 'bool', 'Whether it is paused', ({ paused }) => paused),
  field('next_run', 'NextRun', 'timestamp', 'When it runs next', ({ due, paused }) => (paused ? null : due)),
  field(
    'last_run',
    'LastRun',
    'timestamp',
    'When its time last started it',
    ({ last_run }) => last_run?.time ?? null,
  ),
  field('last_job', 'LastJob', 'number', 'The job of that run', ({ last_run }) => last_run?.job ?? null),
  field('last_status', 'LastStatus', 'text', 'The status of that job', lastStatus),
];

export const schedule_resource: Resource = createResource({
  what: 'schedule',
  access: 'everything',
  fields: schedule_fields,
  rows: ({ state }) => state.list('backup_schedules').map((schedule) => ({ ...schedule, state })),
  names: ({ name }) => [name],
});
