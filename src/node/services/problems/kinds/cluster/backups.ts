/** Backups that have failed or are overdue. Pure. */

import {
  clusterSchedulesOf,
  overdueAt,
  overdueBackups,
} from '../../../../../config/backups/backup-coverage.ts';
import { backupStatusKey, lastBackupFailed } from '../../../../../config/backups/backups.ts';
import { isLostTarget } from '../../../../../config/backups/lost-targets.ts';
import { cluster_key } from '../../../../../config/keys.ts';
import type { Facts } from '../../facts.ts';
import { defineProblems, type Found, sentence } from '../../problem.ts';

type Finding = Found<'backup-failed' | 'backup-overdue'>;

function failed({ state }: Facts): readonly Finding[] {
  return state
    .list('backup_status')
    .filter(lastBackupFailed)
    .flatMap(({ instance, target, failure }): Finding[] => {
      const name = state.get('instances', instance)?.name;
      if (name === undefined || failure === null) return [];
      return [
        {
          id: `backup-failed/${name}/${target}`,
          kind: 'backup-failed',
          subject: { type: 'instance', name },
          text: `The last backup of ${name} to ${target} failed.`,
          detail: sentence('Error', failure.error),
          next: 'Remove the cause and back the instance up again.',
          command: `skein job info ${failure.job}`,
          since: failure.time,
        },
      ];
    });
}

/**
 * Returns one finding for each instance and backup target, although several schedules may find the same
 * backup overdue.
 */
function overdue({ state, wall_s }: Facts): readonly Finding[] {
  const late = overdueBackups(state, wall_s).map(
    (one) => [backupStatusKey(one.instance.uuid, one.target), one] as const,
  );
  return [...new Map(late).values()].map(({ instance: { name }, schedule, target, last_success, since }) => ({
    id: `backup-overdue/${name}/${target}`,
    kind: 'backup-overdue',
    subject: { type: 'instance', name },
    text: `The backup of ${name} to ${target} is overdue.`,
    detail:
      last_success === null
        ? 'No backup has succeeded yet.'
        : `The last one that succeeded is from ${new Date(last_success * 1000).toISOString().slice(0, 16).replace('T', ' ')} UTC.`,
    next: `Find out why the schedule ${schedule} has not backed it up.`,
    command: 'skein backup schedule list',
    since,
  }));
}

function ofConfiguration({ state, wall_s }: Facts): readonly Finding[] {
  return state.list('backup_targets').flatMap(({ name, config_backup }): Finding[] => {
    if (config_backup === undefined) return [];
    const { failure, since } = config_backup;
    const active = clusterSchedulesOf(state, name).filter(({ paused }) => !paused);
    const due = Math.min(...active.map(({ mtime, period_s }) => overdueAt([mtime, since], period_s, wall_s)));
    if (failure === null && wall_s <= due) return [];
    const is_undated = active.some(({ period_s }) => due === overdueAt([], period_s, wall_s));
    const kind = failure ? 'backup-failed' : 'backup-overdue';
    return [
      {
        id: `${kind}/_config/${name}`,
        kind,
        subject: { type: 'cluster', name: state.get('cluster', cluster_key)!.cluster_name },
        text: `The backup of the configuration to ${name} ${failure ? 'failed' : 'is overdue'}.`,
        detail: failure ? sentence('Error', failure.error) : 'No schedule has saved it in time.',
        next: 'Remove the cause and save the configuration again.',
        command: `skein backup config create ${name}`,
        since: failure?.time ?? (is_undated ? null : due),
      },
    ];
  });
}

function lostTargets({ state }: Facts): readonly Finding[] {
  return state
    .list('backup_targets')
    .filter(({ name }) => isLostTarget(state, name))
    .map(({ name }) => ({
      id: `backup-failed/_target/${name}`,
      kind: 'backup-failed',
      subject: { type: 'cluster', name: state.get('cluster', cluster_key)!.cluster_name },
      text: `The backup target ${name} is on a node that was removed.`,
      detail: 'Its backups cannot be restored, and no new ones are made.',
      next: 'Give its schedules or its site another target, and then remove it.',
      command: `skein backup target remove ${name}`,
      verify: [
        {
          type: 'ERROR',
          code: 'ECLUSTERCFG',
          what: `has the backup target ${name} on a node that was removed, so its backups cannot be restored`,
        },
      ],
    }));
}

const common = { severity: 'warning', alert_after_s: 0, code: 'EBACKUP' } as const;

export const entry = defineProblems({
  kinds: {
    'backup-failed': {
      ...common,
      meaning: "The last backup to a target failed, or the target's node was removed.",
      remedy: 'Remove the cause, and back up again.',
    },
    'backup-overdue': {
      ...common,
      meaning: 'A schedule has missed an instance or the configuration.',
      remedy: 'Check the schedule, and back up again.',
    },
  },
  find: (facts) => [...failed(facts), ...overdue(facts), ...ofConfiguration(facts), ...lostTargets(facts)],
});
