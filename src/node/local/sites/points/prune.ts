/**
 * Deletes expired recovery points, and the files that interrupted jobs and transfers have left behind. A
 * recovery point is a backup received from a paired cluster, for the stopped copy of its instance here (the
 * standby).
 */

import { judgeRetention, permitForBackup } from '../../../../config/copies/stored-copies.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { secondsToExpiry } from '../../../../config/sites/standby.ts';
import type { Series } from '../../../../drivers/backup-store/types.ts';
import type { Actions, ActionWorld } from '../../../base/steps/types.ts';
import { type Catalog, entriesOf, readCatalog } from '../../backups/catalog.ts';
import { removeGarbage } from '../../backups/garbage.ts';
import { removeBackups, storedCopyOf } from '../../backups/remove-backups.ts';
import { needWritable } from '../../backups/target-owner.ts';
import { abandonedParts } from '../transfer/part-files.ts';
import { needStandby, openPoints } from './point-store.ts';

/**
 * Returns the IDs of recovery points that a job has written to the target but never recorded in the state.
 * Points older than the oldest recorded one are not included, because they may belong to an earlier standby.
 */
function unrecorded(catalog: Catalog, { instance, points, incoming }: SiteReplica): readonly string[] {
  const known = new Set([incoming?.id, ...points.map(({ id }) => id)]);
  const own = entriesOf(catalog).flatMap(({ id, instance_uuid }) => (instance_uuid === instance ? id : []));
  const [oldest, newest] = [own.indexOf(points[0]?.id ?? ''), own.indexOf(points.at(-1)?.id ?? '')];
  return oldest < 0 || newest < 0 ? [] : own.slice(oldest, newest).filter((id) => !known.has(id));
}

/**
 * Deletes the manifests of a removed instance's points one by one, and returns the IDs of those that it
 * keeps. No lock keeps the instance from returning, or `--keep-removed` from changing.
 */
async function removeWhileExpired(
  { state, mayStart }: ActionWorld,
  series: Series,
  instance: string,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  for (const [at, id] of ids.entries()) {
    signal.throwIfAborted();
    const replica = state.get('site_replicas', instance);
    // A node without a lease may have an outdated state.
    const refusal = mayStart();
    if (refusal !== null && at === 0) throw new Error(`the recovery points are kept for now: ${refusal}`);
    if (refusal !== null || !replica || secondsToExpiry(state, replica) !== 0) return ids.slice(at);
    await removeBackups(series, [permitForBackup(id, 'asked')]);
  }
  return [];
}

/**
 * The manifests are deleted first, so an interruption leaves only unused files, which the next call removes.
 */
export const prunePoints: Actions['replica.prune'] = async (world, { instance, ids, removed }, ctx) => {
  const { state } = world;
  const started_s = world.env.wall_s();
  const series = await openPoints(world, needStandby(state, instance), ctx);
  const { store, folder } = series;
  const catalog = await readCatalog(series);
  await needWritable(world, series);
  const replica = needStandby(state, instance);
  const needed = ids.find((id) => id === replica.applied || id === replica.points.at(-1)?.id);
  if (needed !== undefined) throw new Error(`recovery point ${needed} is still needed`);
  if (removed && secondsToExpiry(state, replica) !== 0)
    throw new Error(
      'the recovery points are kept, because the instance has returned or --keep-removed has changed',
    );
  // The points of all projects are copies of the same standby, so they form one group.
  const recorded = entriesOf(catalog)
    .filter((entry) => replica.points.some(({ id }) => id === entry.id))
    .map((entry) => ({ ...storedCopyOf(entry), group: instance }));
  const { permits, kept } = removed
    ? { permits: [], kept: await removeWhileExpired(world, series, instance, ids, ctx.signal) }
    : judgeRetention(recorded, ids);
  const strays = unrecorded(catalog, replica);
  const unwanted = [...ids.filter((id) => !kept.includes(id)), ...strays];
  ctx.signal.throwIfAborted();
  await removeBackups(series, [...permits, ...strays.map((id) => permitForBackup(id, 'empty'))]);
  const manifests = new Map([...catalog.manifests].filter(([id]) => !unwanted.includes(id)));
  await removeGarbage(world, series, { ...catalog, manifests }, started_s, ctx.signal);
  await store.remove(folder, abandonedParts(state, [...catalog.files.keys()]));
  return kept.length > 0 ? { kept } : null;
};
