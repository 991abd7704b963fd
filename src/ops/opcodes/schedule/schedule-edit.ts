/** Adds, changes and removes schedules of backups. */

import type { StateView } from '../../../config/api.ts';
import { covers } from '../../../config/backups/backup-coverage.ts';
import type { BackupSchedule, ScheduleSettings } from '../../../config/backups/backup-schedule.ts';
import { checkTargetName } from '../../../config/backups/backups.ts';
import { checkTag } from '../../../config/validate.ts';
import { invalidParameter } from '../../../errors/error-info.ts';
import { counted } from '../../../text/quantities.ts';
import type { LockWish } from '../../engine/locks.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { flag, integer, listOf, name, nullable, parser, shorten, wrongInput } from '../../params.ts';
import { summary } from '../../summary.ts';
import { type Opcode, OpError } from '../../types.ts';
import { cluster_shared, needGroup } from '../common/lookup.ts';
import { refuseEarly } from '../common/refusals.ts';
import { checkTimezone, cronOf, longestGap, nextRun } from './calendar.ts';
import { splitTimezone } from './calendar-event.ts';
import { checkProjectSchedule } from './project-limits.ts';

const kept = nullable(integer(0, 10_000));

/** A setting that is null keeps its current value, or gets its default in a new schedule. */
const settings_params = {
  schedule_name: name,
  target: nullable(name),
  at: nullable(name),
  timezone: nullable(name),
  all: nullable(flag),
  tags: nullable(listOf(name, 64)),
  groups: nullable(listOf(name, 64)),
  keep_last: kept,
  keep_daily: kept,
  keep_weekly: kept,
  keep_monthly: kept,
  parallel: nullable(integer(1, 16)),
  paused: nullable(flag),
};

const parseSettings = parser(settings_params);
const parseNew = parser({ ...settings_params, project: nullable(name) });

type Given = ReturnType<typeof parseSettings>;
type Settings = Omit<ScheduleSettings, 'due' | 'period_s'>;

const selectsSome = ({ tags, groups }: Given): boolean => (tags?.length ?? 0) + (groups?.length ?? 0) > 0;

function checked<T extends Given>(given: T): T {
  if (given.timezone !== null) checkTimezone(given.timezone);
  for (const tag of given.tags ?? []) {
    const wrong = checkTag(tag);
    if (wrong !== null) throw wrongInput(wrong, invalidParameter('tags'));
  }
  if (given.all && selectsSome(given)) throw wrongInput('all cannot be combined with tags or groups');
  if (given.at === null) return given;
  const { time, timezone } = splitTimezone(given.at);
  if (timezone !== null) checkTimezone(timezone);
  // A time zone at the end of `at` takes precedence, because clients send their own time zone by default.
  return { ...given, at: cronOf(time), timezone: timezone ?? given.timezone };
}

const locks = ({ schedule_name }: Pick<Given, 'schedule_name'>): readonly LockWish[] => [
  cluster_shared,
  { name: `schedule/${schedule_name}`, exclusive: true },
];

export function needSchedule(state: StateView, schedule_name: string): BackupSchedule {
  const found = state.get('backup_schedules', schedule_name);
  if (found !== undefined) return found;
  throw new OpError(
    'OpPrereqError',
    `there is no backup schedule ${shorten(schedule_name)}`,
    'unknown_entity',
  );
}

/**
 * Applies the given settings to `base`. A new selection of instances replaces both the tags and the groups.
 */
function merged(state: StateView, base: Settings, given: Given): Settings {
  const chosen = given.all === true || selectsSome(given);
  const { keep } = base;
  return {
    name: base.name,
    ...(base.project !== undefined && { project: base.project }),
    target: given.target ?? base.target,
    cron: given.at ?? base.cron,
    timezone: given.timezone ?? base.timezone,
    tags: chosen ? [...(given.tags ?? [])] : base.tags,
    groups: chosen ? (given.groups ?? []).map((group) => needGroup(state, group).uuid) : base.groups,
    keep: {
      last: given.keep_last ?? keep.last,
      daily: given.keep_daily ?? keep.daily,
      weekly: given.keep_weekly ?? keep.weekly,
      monthly: given.keep_monthly ?? keep.monthly,
    },
    parallel: given.parallel ?? base.parallel,
    paused: given.paused ?? base.paused,
  };
}

async function store(ctx: RunContext, settingsOf: () => Settings): Promise<null> {
  const { schedule, instances } = await ctx.learn('schedule', () => {
    const settings = settingsOf();
    if (ctx.state.get('backup_targets', settings.target) === undefined)
      throw new OpError(
        'OpPrereqError',
        `there is no backup target ${shorten(settings.target)}`,
        'unknown_entity',
      );
    const now_s = ctx.wall();
    const whole = { ...settings, due: nextRun(settings, now_s), period_s: longestGap(settings, now_s) };
    checkProjectSchedule(ctx.state, whole);
    refuseEarly(ctx, { type: 'backup-schedule-put', time: now_s, schedule: whole });
    const covered = ctx.state.list('instances').filter((instance) => covers(ctx.state, whole, instance));
    return { schedule: whole, instances: covered.length };
  });
  ctx.pointOfNoReturn();
  await ctx.commit('put', [{ type: 'backup-schedule-put', time: ctx.wall(), schedule }]);
  const { timezone: timeZone, due, paused } = schedule;
  // The Swedish locale is used because it formats dates as YYYY-MM-DD HH:MM.
  const when = new Date(due * 1000).toLocaleString('sv', { timeZone }).slice(0, 16);
  const next = paused ? 'it is paused' : `its next run is at ${when} (${timeZone})`;
  await ctx.log(`the schedule covers ${counted(instances, 'instance')} now; ${next}`);
  return null;
}

export const backupScheduleAdd: Opcode<ReturnType<typeof parseNew>> = {
  id: 'OP_BACKUP_SCHEDULE_ADD',
  version: 1,
  rights: 'cluster',
  parse(input) {
    const given = checked(parseNew(input));
    const wrong = checkTargetName(given.schedule_name);
    if (wrong !== null) throw wrongInput(wrong.replace('target', 'schedule'), invalidParameter('tags'));
    if (given.target === null || given.at === null) throw wrongInput('a schedule needs a target and a time');
    if (!given.all && !selectsSome(given))
      throw wrongInput('a schedule needs tags or groups that choose its instances, or all');
    return given;
  },
  summary: ({ schedule_name }) => summary('OP_BACKUP_SCHEDULE_ADD', schedule_name),
  locks,
  run: (ctx: RunContext, given) =>
    store(ctx, () => {
      if (ctx.state.get('backup_schedules', given.schedule_name))
        throw new OpError(
          'OpPrereqError',
          `backup schedule ${given.schedule_name} already exists`,
          'already_exists',
        );
      const keep = { last: 0, daily: 0, weekly: 0, monthly: 0 };
      const defaults = {
        ...(given.project !== null && { project: given.project }),
        target: '',
        cron: '',
        timezone: 'UTC',
        tags: [],
        groups: [],
        parallel: 2,
        paused: false,
      };
      return merged(ctx.state, { ...defaults, name: given.schedule_name, keep }, given);
    }),
};

export const backupScheduleSet: Opcode<Given> = {
  id: 'OP_BACKUP_SCHEDULE_SET_PARAMS',
  version: 1,
  rights: 'cluster',
  parse: (input) => checked(parseSettings(input)),
  summary: ({ schedule_name }) => summary('OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name),
  locks,
  run: (ctx: RunContext, given) =>
    store(ctx, () => merged(ctx.state, needSchedule(ctx.state, given.schedule_name), given)),
};

export const backupScheduleRemove: Opcode<Pick<Given, 'schedule_name'>> = {
  id: 'OP_BACKUP_SCHEDULE_REMOVE',
  version: 1,
  rights: 'cluster',
  parse: parser({ schedule_name: name }),
  summary: ({ schedule_name }) => summary('OP_BACKUP_SCHEDULE_REMOVE', schedule_name),
  locks,
  async run(ctx: RunContext, { schedule_name }) {
    await ctx.learn('schedule', () => needSchedule(ctx.state, schedule_name).name);
    ctx.pointOfNoReturn();
    await ctx.commit('remove', [{ type: 'backup-schedule-remove', time: ctx.wall(), name: schedule_name }]);
    return null;
  },
};
