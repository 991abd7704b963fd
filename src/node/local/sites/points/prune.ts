/**
 * Deletes expired recovery points, and the files that interrupted jobs and transfers have left behind. A
 * recovery point is a backup received from a paired cluster, for the stopped copy of its instance here (the
 * standby).
 */

import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { secondsToExpiry } from '../../../../config/sites/standby.ts';
import type { Actions } from '../../../base/steps/types.ts';
import { type Catalog, entriesOf, readCatalog } from '../../backups/catalog.ts';
import { removeGarbage } from '../../backups/garbage.ts';
import { manifestName } from '../../backups/manifest.ts';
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
  const unwanted = [...ids, ...unrecorded(catalog, replica)];
  ctx.signal.throwIfAborted();
  await store.remove(folder, unwanted.map(manifestName));
  const manifests = new Map([...catalog.manifests].filter(([id]) => !unwanted.includes(id)));
  await removeGarbage(world, series, { ...catalog, manifests }, started_s, ctx.signal);
  await store.remove(folder, abandonedParts(state, [...catalog.files.keys()]));
  return null;
};
