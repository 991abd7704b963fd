/** Builds the actions for backup schedules. */
import { type Action, positional } from '../actions/action.ts';
import { optionsOf } from './command-options.ts';

/** Parameters of the opcodes. The CLI's options have the same names. */
export type ScheduleParams = Readonly<Record<string, string | number | true | readonly string[]>>;

export const addSchedule = (schedule_name: string, params: ScheduleParams): Action => ({
  title: 'Add a backup schedule',
  verb: 'Add',
  commands: [['backup', 'schedule', 'add', ...optionsOf(params), ...positional(schedule_name)]],
  jobs: [[{ OP_ID: 'OP_BACKUP_SCHEDULE_ADD', schedule_name, ...params }]],
});

export const modifySchedule = (schedule_name: string, params: ScheduleParams): Action => ({
  title: `Edit the schedule ${schedule_name}`,
  verb: 'Save',
  commands: [['backup', 'schedule', 'modify', ...optionsOf(params), schedule_name]],
  jobs: [[{ OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name, ...params }]],
});

export const pruneBackups = (instance_name: string, params: ScheduleParams): Action => ({
  title: `Prune the backups of ${instance_name}`,
  verb: 'Prune',
  loses: [`The backups of ${instance_name} in ${params['target']} that none of these numbers keeps`],
  commands: [['backup', 'prune', ...optionsOf(params), instance_name]],
  jobs: [[{ OP_ID: 'OP_BACKUP_PRUNE', instance_name, preview: false, ...params }]],
});

const verbs = {
  Run: [
    'Its instances are backed up now. Then the backups that it does not keep are deleted.',
    { OP_ID: 'OP_BACKUP_SCHEDULE_RUN' },
  ],
  Pause: [
    'It makes no backups until you resume it.',
    { OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', paused: true },
  ],
  Resume: ['It runs again at its next time.', { OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', paused: false }],
  Remove: ['Its backups are kept.', { OP_ID: 'OP_BACKUP_SCHEDULE_REMOVE' }],
} as const;

export function scheduleAction(verb: keyof typeof verbs, schedule_name: string): Action {
  const [text, op] = verbs[verb];
  return {
    title: `${verb} the schedule ${schedule_name}`,
    verb,
    text,
    commands: [['backup', 'schedule', verb.toLowerCase(), schedule_name]],
    jobs: [[{ ...op, schedule_name }]],
  };
}

/** Turns cron fields back into a time such as `sat 02:30`, if they are that simple. */
export function editableTime(cron: string): string {
  const [, minute, hour, days] = /^(\d+) (\d+) \* \* (\*|[a-z]{3}(?:[,-][a-z]{3})*)$/.exec(cron) ?? [];
  if (!minute || !hour) return cron;
  return `${days === '*' ? '' : `${days} `}${hour.padStart(2, '0')}:${minute.padStart(2, '0')}`;
}
