/** Deletes expired recovery points, and what interrupted jobs and transfers have left. */

import type { SiteReplica } from '../../../config/sites/replica.ts';
import { type Catalog, garbageOf, readCatalog } from '../../backups/catalog.ts';
import { manifestName, timeOfId } from '../../backups/manifest.ts';
import { needWritable } from '../../backups/target-owner.ts';
import type { Actions } from '../../steps/types.ts';
import { abandonedParts } from '../transfer/part-files.ts';
import { needStandby, openPoints } from './point-store.ts';

/** Points that a job published but never recorded. Those before the oldest point may be from an earlier standby, and stay. */
function unrecorded({ manifests }: Catalog, { instance, points, incoming }: SiteReplica): readonly string[] {
  const known = new Set([incoming?.id, ...points.map(({ id }) => id)]);
  const times = points.map(({ id }) => timeOfId(id));
  return [...manifests].flatMap(([id, manifest]) => {
    const is_own = typeof manifest !== 'string' && manifest.instance_uuid === instance;
    const is_between = timeOfId(id) >= Math.min(...times) && timeOfId(id) <= Math.max(...times);
    return is_own && is_between && !known.has(id) ? id : [];
  });
}

/** The manifests go first, so an interruption leaves only files that the next call removes. */
export const prunePoints: Actions['replica.prune'] = async (world, { instance, ids }, ctx) => {
  const { state } = world;
  const started_s = world.env.wall_s();
  const series = await openPoints(world, needStandby(state, instance), ctx);
  const { store, folder } = series;
  const catalog = await readCatalog(series);
  await needWritable(world, series);
  const replica = needStandby(state, instance);
  const needed = ids.find((id) => id === replica.applied || id === replica.points.at(-1)?.id);
  if (needed !== undefined) throw new Error(`recovery point ${needed} is still needed`);
  const unwanted = [...ids, ...unrecorded(catalog, replica)];
  ctx.signal.throwIfAborted();
  await store.remove(folder, unwanted.map(manifestName));
  const manifests = new Map([...catalog.manifests].filter(([id]) => !unwanted.includes(id)));
  ctx.signal.throwIfAborted();
  await store.remove(folder, [
    ...garbageOf({ ...catalog, manifests }, started_s),
    ...abandonedParts(state, [...catalog.files.keys()]),
  ]);
  return null;
};
