/** The Terraform resource `skein_backup_schedule`. */

import type { OpInput } from '../../src/config/model.ts';
import { cronOf } from '../../src/ops/opcodes/schedule/calendar.ts';
import { splitTimezone } from '../../src/ops/opcodes/schedule/calendar-event.ts';
import { queryRow } from '../cluster/query.ts';
import { flag, integer, list, set, text } from '../model/attributes.ts';
import { owner, projectParam } from './ownership.ts';
import { byJobs, type Named, type Resource } from './resource.ts';

type Schedule = Named & {
  readonly at: string;
  readonly tags: readonly string[];
  readonly groups: readonly string[];
};

const selectsAll = ({ tags, groups }: Schedule): boolean => tags.length + groups.length === 0;

function store(OP_ID: string, schedule: Schedule, more = {}): OpInput[] {
  const { id: _id, project: _project, name, ...settings } = schedule;
  if (schedule['all'] !== selectsAll(schedule))
    throw new Error(`the schedule ${name} needs either tags or groups, or all = true`);
  if (splitTimezone(schedule.at).timezone) throw new Error('put the time zone into timezone, not into at');
  return [{ OP_ID, schedule_name: name, ...settings, ...more }];
}

export const backup_schedule: Resource<Schedule> = {
  type: 'skein_backup_schedule',
  about: 'A schedule of backups. Destroying it keeps the backups.',
  id_field: 'name',
  attributes: {
    id: text('The same as the name.', { output: true }),
    name: text('The name of the schedule.', { required: true, replaces: true }),
    project: owner,
    target: text('An existing backup target.', { required: true }),
    at: text('When it runs, such as `02:30`, `sat 02:30` or five cron fields.', {
      required: true,
      normalize: cronOf,
    }),
    timezone: text('The time zone of `at`.', { default: 'UTC' }),
    all: flag('Backs up all instances, or all those of its project.', { default: false }),
    tags: set('Backs up the instances with one of these tags.', { default: [] }),
    groups: set('Backs up the instances in these node groups.', { default: [] }),
    keep_last: integer(
      'How many of the newest backups to keep. If all four rules are 0, every backup is kept.',
      { default: 0 },
    ),
    keep_daily: integer('How many daily backups to keep.', { default: 0 }),
    keep_weekly: integer('How many weekly backups to keep.', { default: 0 }),
    keep_monthly: integer('How many monthly backups to keep.', { default: 0 }),
    parallel: integer('How many backups run at a time.', { default: 2 }),
    paused: flag('Suspends the schedule.', { default: false }),
  },
  status: { instances: list('The instances that it covers now.') },
  async read(session, key) {
    const fields = ['name', 'target', 'at', 'timezone', 'tags', 'groups', 'keep', 'parallel', 'paused'];
    const row = await queryRow<Schedule>(session, 'schedule', [...fields, 'instances', 'project'], key);
    if (row === null) return null;
    const rules = String(row['keep']).matchAll(/(\w+)=(\d+)/g);
    const keep = Object.fromEntries(rules.map(([, rule, count]) => [`keep_${rule}`, Number(count)]));
    return { ...row, ...keep, id: row.name, project: row['project'] ?? '', all: selectsAll(row) };
  },
  ...byJobs<Schedule>({
    create: (wanted) => store('OP_BACKUP_SCHEDULE_ADD', wanted, projectParam(wanted)),
    update: (_present, wanted) => store('OP_BACKUP_SCHEDULE_SET_PARAMS', wanted),
    remove: ({ name }) => [{ OP_ID: 'OP_BACKUP_SCHEDULE_REMOVE', schedule_name: name }],
  }),
};
