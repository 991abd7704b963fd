/** The part of `skein setup` that adds a backup target and a nightly schedule. It never removes a backup. */
import type { OpInput } from '../../../src/config/model.ts';
import type { Row } from '../../output/fields.ts';
import { CliError } from '../../runtime/exit-status.ts';
import type { Session } from '../../runtime/session.ts';
import { ownTimezone } from '../backups/backup-schedule.ts';
import { targetAddOp } from '../backups/backup-target.ts';
import { checkDirectory, labOf } from './new-cluster.ts';
import { runJob } from './run-job.ts';
import type { Part, SetupOptions, Survey } from './setup-options.ts';

const schedule_name = 'nightly';
const schedule_settings = { at: '02:30', all: true, keep_daily: 7, keep_weekly: 4 };

export const isUrl = (text: string): boolean => /^\w+:\/\//.test(text);

function freeTargetName(targets: readonly { readonly name: string }[]): string {
  for (let count = 1; ; count++) {
    const name = count === 1 ? 'backups' : `backups-${count}`;
    if (!targets.some((target) => target.name === name)) return name;
  }
}

async function findSchedule(session: Session): Promise<Row | undefined> {
  const found = (await session.query('schedule', [], false)).find(({ name }) => name === schedule_name);
  if (found && (found.project || [found.tags, found.groups].flat().length > 0))
    throw new CliError(
      `the schedule ${schedule_name} exists, and covers only some instances`,
      `skein backup schedule info ${schedule_name}`,
    );
  return found;
}

function scheduleOps(schedule: Row | undefined, target: string): readonly OpInput[] {
  if (schedule === undefined)
    return [
      {
        OP_ID: 'OP_BACKUP_SCHEDULE_ADD',
        schedule_name,
        target,
        timezone: ownTimezone(),
        ...schedule_settings,
      },
    ];
  return schedule.target === target
    ? []
    : [{ OP_ID: 'OP_BACKUP_SCHEDULE_SET_PARAMS', schedule_name, target }];
}

/** Returns the opcodes that give an existing target the keys and other settings of the opcode `add`. */
function changeOps(target: string, add: OpInput): readonly OpInput[] {
  const { OP_ID: _id, target: _name, kind: _kind, location: _location, node_name: _node, ...changes } = add;
  return Object.keys(changes).length === 0
    ? []
    : [{ OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS', target, ...changes }];
}

async function summary(session: Session, target: string): Promise<readonly string[]> {
  const { targets } = await session.call('backup.list', { targets_only: true });
  const { location, node } = targets.find(({ name }) => name === target) ?? {};
  const { when, paused } = (await findSchedule(session)) ?? {};
  if (paused)
    return [
      `Backups to ${location} are paused. To resume them: skein backup schedule resume ${schedule_name}`,
    ];
  const place = node ? `${location} on ${node}, which has the only copy` : location;
  return [`All instances are backed up ${when}.`, `The backups go to ${place}.`];
}

async function fastestFormat(session: Session): Promise<{ readonly format?: number }> {
  const [cluster] = await session.query('cluster', [], false);
  return Number(cluster?.feature_level) >= 6 ? { format: 2 } : {};
}

/** Only the cluster's own schedules save the configuration. Without one, its backup would become overdue. */
async function disableUnscheduledConfigBackups(session: Session, target: string): Promise<void> {
  const schedules = await session.query('schedule', [], false);
  if (!schedules.some((each) => each.target === target && !each.project))
    await session.callAgain('config-backup.set', { target, enabled: false });
}

async function setUpBackups(session: Session, add: OpInput): Promise<readonly string[]> {
  const targets = await session.call('backup-target.list', {});
  const schedule = await findSchedule(session);
  const previous = targets.find(({ name }) => name === schedule?.target);
  const known = [previous, ...targets].find((target) => target?.location === add.location);
  const has_key = add.encryption_key_secret !== undefined;
  if (previous?.encrypted && !known?.encrypted && !has_key)
    throw new CliError(
      `the backups in ${previous.location} are encrypted, and those in ${add.location} would not be`,
      'the same command with --encryption-key-file FILE --key-saved',
    );
  const target = known?.name ?? freeTargetName(targets);
  await runJob(session, [
    ...(known ? changeOps(target, add) : [{ ...add, target, ...(await fastestFormat(session)) }]),
    ...scheduleOps(schedule, target),
  ]);
  // The configuration contains secrets, so only an encrypted target takes it. If the administrator has turned
  // its backups off, only a new key turns them on again.
  const is_turned_off = previous?.encrypted && !previous.config_backup;
  const is_moved = previous?.name !== target;
  const saves_config = has_key || (is_moved && known?.encrypted && !is_turned_off);
  if (saves_config) await session.callAgain('config-backup.set', { target, enabled: true });
  if (is_moved && previous?.config_backup) await disableUnscheduledConfigBackups(session, previous.name);
  return [
    ...(await summary(session, target)),
    ...(saves_config ? ['They are encrypted, and include the cluster’s configuration.'] : []),
    ...(previous && is_moved ? [`The earlier backups stay in the target ${previous.name}.`] : []),
  ];
}

/** @param node the name of this host, which keeps the backups unless their directory is on shared storage */
export async function backupsPart(
  session: Session,
  options: SetupOptions,
  survey: Survey,
  node: string,
): Promise<Part | null> {
  const { backups: directory } = options;
  if (directory === undefined) return null;
  let place = {};
  if (!isUrl(directory)) {
    checkDirectory(directory, labOf(survey));
    place = (await session.call('host.survey', { directory })).is_on_share ? { shared: true } : { node };
  }
  const add = targetAddOp('', directory, { ...options, ...place });
  return () => setUpBackups(session, add);
}
