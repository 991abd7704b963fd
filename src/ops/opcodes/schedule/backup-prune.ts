/** Deletes the backups of an instance that retention does not keep. */

import { keepsAll } from '../../../config/backups/backup-coverage.ts';
import { mergeInOrder } from '../../../config/backups/backup-dates.ts';
import { ownerOf } from '../../../config/backups/backup-owner.ts';
import type { Retention } from '../../../config/backups/backup-schedule.ts';
import { duplicateWarning } from '../../../config/backups/backups.ts';
import type { BackupEntry } from '../../../drivers/backup-store/types.ts';
import { counted } from '../../../text/quantities.ts';
import type { RunContext } from '../../engine/op-context.ts';
import { projectOfJob } from '../../members/scope.ts';
import { flag, integer, name, nullable, optional, parser, wrongInput } from '../../params.ts';
import { toDelete } from '../../preview/intentions.ts';
import { summary } from '../../summary.ts';
import type { Opcode } from '../../types.ts';
import type { SeriesRef } from '../../verbs/backup-verbs.ts';
import { duplicateTargets, mebibytes, placeSeries, seriesLocks } from '../backup/target-lookup.ts';
import { findInstance } from '../common/lookup.ts';
import { checkTimezone } from './calendar.ts';
import { protectingRules } from './project-limits.ts';
import { expiredBackups } from './retention.ts';

const kept = optional(integer(0, 10_000), 0);

const parse = parser({
  instance_name: name,
  target: name,
  keep_last: kept,
  keep_daily: kept,
  keep_weekly: kept,
  keep_monthly: kept,
  timezone: optional(name, 'UTC'),
  preview: optional(flag, false),
  /** Nothing is pruned unless the instance with this UUID still has the name. Schedules set it. */
  if_instance: nullable(name),
});

type Given = ReturnType<typeof parse>;

const retention = (given: Given): Retention => ({
  last: given.keep_last,
  daily: given.keep_daily,
  weekly: given.keep_weekly,
  monthly: given.keep_monthly,
});

/** The backups under one of the instance's names. */
interface Folder {
  readonly ref: SeriesRef;
  /** The suffix for the names of this folder's steps. */
  readonly suffix: string;
  readonly backups: readonly BackupEntry[];
}

/**
 * Returns a reference to the backups under each current or former name of the instance. The current name
 * comes first.
 */
function underEachName(series: SeriesRef): readonly SeriesRef[] {
  const { other_names = [] } = series;
  const names = [series.name, ...other_names];
  return [
    series,
    ...other_names.map((name) => ({ ...series, name, other_names: names.filter((each) => each !== name) })),
  ];
}

const someOf = (ids: readonly string[]): string =>
  ids.length > 20 ? `${ids.slice(0, 20).join(', ')} and ${ids.length - 20} more` : ids.join(', ');

/** Resolves to the ids that it has deleted. */
async function deleteExpired(
  ctx: RunContext,
  node: string,
  { ref, suffix, backups }: Folder,
  expired: readonly string[],
): Promise<readonly string[]> {
  const ids = expired.filter((id) => backups.some((backup) => backup.id === id));
  if (ids.length === 0) return [];
  const { freed_bytes, skipped } = await ctx.step(`delete${suffix}`, node, 'backup.delete', { ...ref, ids });
  if (skipped !== undefined) {
    await ctx.log(skipped, 'warning');
    return [];
  }
  await ctx.log(
    `deleted ${counted(ids.length, 'expired backup')} and freed ${mebibytes(freed_bytes)}: ${someOf(ids)}`,
  );
  return ids;
}

export const backupPrune: Opcode<Given> = {
  id: 'OP_BACKUP_PRUNE',
  version: 1,
  rights: {
    kind: 'instance',
    verb: 'remove',
    params: ['target', 'keep_last', 'keep_daily', 'keep_weekly', 'keep_monthly', 'timezone', 'preview'],
  },
  parse(input) {
    const given = parse(input);
    checkTimezone(given.timezone);
    if (keepsAll(retention(given))) throw wrongInput('no retention rule was given, such as --keep-last 3');
    return given;
  },
  summary: ({ instance_name }) => summary('OP_BACKUP_PRUNE', instance_name),
  locks: ({ instance_name, target }, state) =>
    [instance_name, ...(findInstance(state, instance_name)?.former_names ?? [])].flatMap((each) =>
      seriesLocks(state, target, each, true),
    ),
  async run(ctx: RunContext, given) {
    const { series, node } = await placeSeries(ctx, 'node', { ...given, pruning: true });
    const folders: Folder[] = [];
    for (const [at, ref] of underEachName(series).entries()) {
      const suffix = at === 0 ? '' : `-${at}`;
      folders.push({ ref, suffix, backups: await ctx.step(`list${suffix}`, node, 'backup.list', ref) });
    }
    const all = mergeInOrder(folders.map(({ backups }) => backups));
    const [duplicate] = duplicateTargets(ctx.state, given.target);
    const ids = await ctx.learn('expired', () => {
      const confined = projectOfJob(ctx);
      const named = findInstance(ctx.state, series.name);
      const instance = confined === undefined || named?.project === confined.name ? named : undefined;
      const rules = [
        { keep: retention(given), timezone: given.timezone },
        ...(confined ? protectingRules(ctx.state, confined, given.target, instance) : []),
      ];
      if (duplicate !== undefined || (given.if_instance !== null && instance?.uuid !== given.if_instance))
        return [];
      // Only one instance's backups are pruned, because those of an earlier instance with the same name may
      // be all that is left of it.
      const owner = series.owner ?? instance?.uuid ?? all.map(ownerOf).at(-1);
      // The owner is '' if the manifest cannot be read. Such backups are not pruned, because they may only
      // need another key or a newer release.
      if (owner === '') return [];
      const own = all
        .filter((entry) => ownerOf(entry) === owner)
        .map(({ id, project, time, log, inferred_time, problem, verified, doubt }) => ({
          id,
          doubt,
          project,
          time,
          // `log` is a backup's position in the Raft log, by which backups are ordered. A node with an
          // earlier release orders them by date instead, and reports neither `log` nor `inferred_time`.
          inferred_time: inferred_time ?? (log ? undefined : time),
          damaged: Boolean(problem ?? verified?.error),
        }));
      // The retention is applied separately to the backups of each project (tenant) that has owned the
      // instance, because a project that the instance has left cannot use the newer backups.
      const by_project = Map.groupBy(own, ({ project }) => project);
      return [...by_project.values()].flatMap((backups) => [
        ...rules
          .map(({ keep, timezone }) => new Set(expiredBackups(backups, keep, timezone, ctx.wall())))
          .reduce((common, expired) => common.intersection(expired)),
      ]);
    });
    if (series.project !== undefined)
      await ctx.log(
        "the backups that the project's min_keep or a schedule of the cluster keeps are not pruned",
      );
    if (duplicate !== undefined && ids.length === 0) {
      await ctx.log(duplicateWarning(given.target, duplicate), 'warning');
      return ids;
    }
    if (given.preview || ids.length === 0) {
      await ctx.log(
        ids.length === 0 ? 'no backup has expired' : `these backups have expired: ${ids.join(', ')}`,
      );
      return ids;
    }
    ctx.intend(
      toDelete(
        series.name,
        ...ids.map((id) => `delete backup ${id} of ${series.name} from target ${given.target}`),
      ),
    );
    ctx.pointOfNoReturn();
    const deleted: string[] = [];
    for (const folder of folders) deleted.push(...(await deleteExpired(ctx, node, folder, ids)));
    return deleted;
  },
};
