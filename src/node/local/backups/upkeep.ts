/** The node actions that list and delete backups. */

import { isOfAnother, otherInstanceRefusal } from '../../../config/backups/backup-owner.ts';
import { duplicateWarning } from '../../../config/backups/backups.ts';
import { judgeRetention, permitForBackup } from '../../../config/copies/stored-copies.ts';
import type { BackupEntry } from '../../../drivers/backup-store/types.ts';
import type { Actions } from '../../base/steps/types.ts';
import { entriesOf, entriesOfProject, hintsOf, readCatalog } from './catalog.ts';
import { findDuplicate } from './duplicates.ts';
import { removeGarbage } from './garbage.ts';
import { removeBackups, storedCopyOf } from './remove-backups.ts';
import { openSeries } from './series.ts';
import { needWritable } from './target-owner.ts';

export const listBackups: Actions['backup.list'] = async (world, args, ctx) => {
  const series = await openSeries(world, args, ctx);
  return entriesOfProject(await readCatalog(series, hintsOf(world.state, args.target)), args.project);
};

/**
 * Returns whether `ids` includes the newest good backup of an instance. A leader that runs an earlier release
 * sorts by date, so it may mistake the newest backup for the oldest.
 */
function takesNewest(entries: readonly BackupEntry[], ids: readonly string[]): boolean {
  const usable = entries.map(storedCopyOf).filter(({ problem }) => problem === null);
  const groups = Map.groupBy(usable, ({ group }) => group);
  return [...groups.values()].some((group) => ids.includes(group.at(-1)!.id));
}

/**
 * Deletes backups. The manifests are deleted first, so an interruption leaves only unused files, which the
 * next backup or deletion removes.
 */
export const deleteBackups: Actions['backup.delete'] = async (world, args, ctx) => {
  const { ids, owner, pruning, other_names = [] } = args;
  const started_s = world.env.wall_s();
  const series = await openSeries(world, args, ctx);
  const { store, folder, target } = series;
  if (pruning) {
    await needWritable(world, series);
    const duplicate = await findDuplicate(world, target, true);
    if (duplicate !== null) return { freed_bytes: 0, skipped: duplicateWarning(target.name, duplicate) };
  }
  const before = await readCatalog(series, hintsOf(world.state, target.name));
  const entries = entriesOf(before);
  const foreign = entries.find((entry) => ids.includes(entry.id) && isOfAnother(entry, owner));
  if (foreign !== undefined) throw new Error(otherInstanceRefusal(foreign.id, folder));
  const elsewhere = await Promise.all(other_names.map((name) => readCatalog({ store, folder: name })));
  // The backups that retention chose to keep may have been lost since they were listed.
  const { permits, kept } = pruning
    ? judgeRetention([...elsewhere.flatMap(entriesOf), ...entries].map(storedCopyOf), ids)
    : { permits: ids.map((id) => permitForBackup(id, 'asked')), kept: [] };
  if (kept.length > 0)
    return {
      freed_bytes: 0,
      skipped: `nothing was pruned, because no good backup of ${folder} would remain`,
    };
  if (pruning && other_names.length === 0 && takesNewest(entries, ids))
    return {
      freed_bytes: 0,
      skipped: `nothing was pruned, because the newest good backup of ${folder} would be deleted`,
    };
  await needWritable(world, series, before);
  ctx.signal.throwIfAborted();
  await removeBackups(series, permits);
  const catalog = await readCatalog(series);
  await needWritable(world, series);
  const garbage = await removeGarbage(world, series, catalog, started_s, ctx.signal);
  return { freed_bytes: garbage.reduce((sum, name) => sum + catalog.files.get(name)!, 0) };
};
