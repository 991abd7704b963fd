/** The checks of readiness that concern backups. A schedule counts only once it has produced one. Pure. */

import {
  clusterSchedulesOf,
  covers,
  needsBackups,
  overdueAt,
} from '../../../../config/backups/backup-coverage.ts';
import type { BackupSchedule } from '../../../../config/backups/backup-schedule.ts';
import type { BackupTarget } from '../../../../config/backups/backups.ts';
import { backupStatusOf } from '../../../../config/backups/lost-targets.ts';
import { runOfName } from '../../../../config/burnin/names.ts';
import type { Instance } from '../../../../config/model.ts';
import { named } from '../../../../text/names.ts';
import { type Check, done, firstProblem, missing, notNeeded, type ReadinessFacts, unknown } from './check.ts';
import { guestHosts, unchecked } from './host-checks.ts';
import type { Verdict } from './readiness-types.ts';

const activeSchedules = ({ state }: ReadinessFacts): readonly BackupSchedule[] =>
  state.list('backup_schedules').filter(({ paused }) => !paused);

const guestsToBackUp = ({ state }: ReadinessFacts): readonly Instance[] =>
  state.list('instances').filter((instance) => needsBackups(state, instance));

/** Whether the target is known to be stored on a host of the cluster. */
function isInside({ state, setups }: ReadinessFacts, { kind, name, location }: BackupTarget): boolean {
  if (kind === 'local') return true;
  if (kind === 'shared')
    return [...setups.values()].some(({ targets }) =>
      targets.some((one) => one.name === name && one.is_local),
    );
  const server = URL.parse(location)?.hostname.replace(/^\[|\]$/g, '') ?? '';
  return (
    /^(localhost|127\.[\d.]+|::1)$/.test(server) ||
    state.list('nodes').some((node) => [node.name, node.primary_ip, node.secondary_ip].includes(server))
  );
}

/** Returns the administrator's own targets, beginning with those outside the cluster. */
function targetsOf(facts: ReadinessFacts): readonly BackupTarget[] {
  const of_sites = facts.state.list('sites').map(({ target }) => target);
  return facts.state
    .list('backup_targets')
    .filter(({ name }) => runOfName(name) === null && !of_sites.includes(name))
    .sort((a, b) => Number(isInside(facts, a)) - Number(isInside(facts, b)));
}

/** Returns the commands that back up all guests to a target, or to a new one. */
function scheduleAll({ state }: ReadinessFacts, target: BackupTarget | undefined): readonly string[] {
  if (state.count('backup_targets') === 0) return ['skein setup --backups DIRECTORY'];
  const unused = (table: 'backup_targets' | 'backup_schedules', name: string): string =>
    state.get(table, name) ? 'NAME' : name;
  const name = target?.name ?? unused('backup_targets', 'vault');
  const paused = clusterSchedulesOf(state, name).find((schedule) => schedule.paused);
  if (paused) return [`skein backup schedule resume ${paused.name}`];
  return [
    ...(target ? [] : [`skein backup target add ${name} DIRECTORY --shared`]),
    `skein backup schedule add ${unused('backup_schedules', `nightly-${name}`)} --target ${name} --at 02:30 --all --keep-daily 7`,
  ];
}

/** Returns what is missing until these schedules have a recent backup of every guest, or null. */
function coverageGap(
  facts: ReadinessFacts,
  schedules: readonly BackupSchedule[],
  target: BackupTarget | undefined,
  where: string,
): Verdict | null {
  const { state, wall_s } = facts;
  if (schedules.length === 0)
    return missing(`No schedule makes backups${where}.`, ...scheduleAll(facts, target));
  const guests = guestsToBackUp(facts).map((instance) => ({
    name: instance.name,
    uuid: instance.uuid,
    own: schedules.filter((schedule) => covers(state, schedule, instance)),
  }));
  const uncovered = guests.filter(({ own }) => own.length === 0);
  if (uncovered.length > 0)
    return missing(`No schedule backs up ${named(uncovered)}${where}.`, ...scheduleAll(facts, target));
  const isRecent = (uuid: string, schedule: BackupSchedule): boolean => {
    const success = backupStatusOf(state, uuid, schedule.target)?.success;
    return success ? wall_s <= overdueAt([success.time], schedule.period_s, wall_s) : false;
  };
  const waiting = guests.filter(({ uuid, own }) => !own.some((schedule) => isRecent(uuid, schedule)));
  if (waiting.length === 0) return null;
  return missing(
    `There is no recent backup of ${named(waiting)}${where}.`,
    ...new Set(waiting.map(({ own }) => `skein backup schedule run ${own[0]!.name}`)),
  );
}

const backupProblem = ({ problems }: ReadinessFacts, of: 'instance' | 'cluster'): Verdict | null =>
  firstProblem(
    problems.filter(
      ({ kind, subject }) => subject.type === of && (kind === 'backup-failed' || kind === 'backup-overdue'),
    ),
  );

/** A record of a backup proves nothing while its target cannot be reached. */
function unreachableTarget(facts: ReadinessFacts, schedules: readonly BackupSchedule[]): Verdict | null {
  const used = targetsOf(facts).filter(({ name }) => schedules.some(({ target }) => target === name));
  const holders = used.flatMap(({ node }) => facts.state.get('nodes', node ?? '') ?? []);
  return (
    firstProblem(
      facts.problems.filter(({ id }) => used.some(({ name }) => id.endsWith(`/backup-target/${name}`))),
    ) ?? unchecked(facts, holders)
  );
}

export const checkBackups: Check = (facts) => {
  const schedules = activeSchedules(facts);
  return (
    backupProblem(facts, 'instance') ??
    coverageGap(facts, schedules, targetsOf(facts)[0], '') ??
    unreachableTarget(facts, schedules) ??
    (guestsToBackUp(facts).length === 0
      ? notNeeded('There is a schedule, but no guest with disks yet.')
      : done('Every guest has a schedule and a recent backup.'))
  );
};

export const checkBackupLocation: Check = (facts) => {
  const outside = targetsOf(facts).filter((target) => !isInside(facts, target));
  if (outside.length === 0)
    return missing(
      'No backup target is known to be outside the cluster. Mount a share on every host, or use an S3 bucket.',
      ...scheduleAll(facts, undefined),
    );
  const schedules = activeSchedules(facts).filter(({ target }) =>
    outside.some(({ name }) => name === target),
  );
  const used = outside.filter(({ name }) => schedules.some(({ target }) => target === name));
  const findsAll = ({ uuid }: { readonly uuid: string }): boolean =>
    used.every(
      ({ kind, name }) =>
        kind !== 'shared' || facts.setups.get(uuid)?.targets.some((one) => one.name === name),
    );
  return (
    coverageGap(facts, schedules, outside[0], ' outside the cluster') ??
    unreachableTarget(facts, schedules) ??
    unchecked(facts, guestHosts(facts), findsAll) ??
    done(`Backups go to a share or a bucket: ${named(used)}.`)
  );
};

function configurationOn(facts: ReadinessFacts, target: BackupTarget): Verdict {
  const { name, config_backup, encryption_key } = target;
  const create = `skein backup config create ${name}`;
  const enable = [`skein backup config enable ${name}`, create];
  if (encryption_key === undefined)
    return missing(
      `The configuration is not backed up to ${name}, which needs a key for that. Keep a copy of the key outside the cluster.`,
      `age-keygen -o ${name}.key`,
      `skein backup target modify ${name} --encryption-key-file ${name}.key --key-saved`,
      ...enable,
    );
  if (config_backup === undefined)
    return missing(`The configuration is not backed up to ${name}.`, ...enable);
  if (clusterSchedulesOf(facts.state, name).every(({ paused }) => paused))
    return missing(`No schedule saves the configuration to ${name}.`, ...scheduleAll(facts, target));
  const is_saved = facts.has_configuration.get(name);
  if (is_saved === undefined)
    return unknown(`The target ${name} could not be read.`, `skein backup config list ${name}`);
  return is_saved
    ? done(`The configuration is backed up to ${name}.`)
    : missing(`The configuration has not been saved to ${name} yet.`, create);
}

export const checkConfigBackups: Check = (facts) => {
  const all = targetsOf(facts);
  // Once there is a target outside the cluster, the configuration must be there, to outlive the cluster.
  const outside = all.filter((target) => !isInside(facts, target));
  const verdicts = (outside.length > 0 ? outside : all).map((target) => configurationOn(facts, target));
  const [nearest] = verdicts.sort((a, b) => a.commands.length - b.commands.length);
  return (
    backupProblem(facts, 'cluster') ??
    nearest ??
    missing('There is no backup target for the configuration.', ...scheduleAll(facts, undefined).slice(0, 1))
  );
};
