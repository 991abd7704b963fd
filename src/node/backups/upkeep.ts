/** The verbs that list and delete backups. */

import type { Actions } from '../actions/types.ts';
import { entriesOf, garbageOf, readCatalog } from './catalog.ts';
import { manifestName } from './manifest.ts';
import { openSeries } from './series.ts';

export const listBackups: Actions['backup.list'] = async (world, args, ctx) =>
  entriesOf(await readCatalog(await openSeries(world, args, ctx)));

/** The manifests go first, so an interruption leaves only files that the next backup or deletion removes. */
export const deleteBackups: Actions['backup.delete'] = async (world, args, ctx) => {
  const started_s = world.env.wall_s();
  const series = await openSeries(world, args, ctx);
  const { store, folder } = series;
  await store.remove(folder, args.ids.map(manifestName));
  const catalog = await readCatalog(series);
  ctx.signal.throwIfAborted();
  const garbage = garbageOf(catalog, started_s);
  await store.remove(folder, garbage);
  return { freed_bytes: garbage.reduce((sum, name) => sum + catalog.files.get(name)!, 0) };
};
