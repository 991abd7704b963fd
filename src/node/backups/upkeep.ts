/** The verbs that try a new target, and that list and delete backups. */

import type { Actions } from '../actions/types.ts';
import { entriesOf, garbageOf, readCatalog } from './catalog.ts';
import { manifestName } from './manifest.ts';
import { openSeries } from './series.ts';
import { openStore, storeDriver } from './stores.ts';

/** No instance has a name that begins with an underscore. */
const marker_name = '_skein-target.txt';
const marker_text = `This is a backup target of Skein. Each folder holds the backups of one instance.
Each ID.json describes one backup. Its "chains" list the qcow2 files of each disk, with their SHA-256 sums.
To restore a disk: qemu-img convert -f qcow2 -O raw ID.disk0.qcow2 disk0.raw
`;

/** A target that has its marker already is not written to, so it may be read-only. */
export const probeTarget: Actions['backup.probe'] = async (world, { target, create }) => {
  const { kind, location, timeout_s } = target;
  if (create && kind !== 's3') await storeDriver(world.drivers).directory(location, timeout_s).create();
  const store = openStore(world, target);
  if ((await store.files('')).some(({ name }) => name === marker_name)) return null;
  if (!create)
    throw new Error(`${location} is not shared: a file that another node wrote there is missing on this one`);
  await store.writeText('', marker_name, marker_text);
  return null;
};

export const listBackups: Actions['backup.list'] = async (world, args, ctx) =>
  entriesOf(await readCatalog(openSeries(world, args, ctx)));

/** The manifests go first, so an interruption leaves only files that the next backup or deletion removes. */
export const deleteBackups: Actions['backup.delete'] = async (world, args, ctx) => {
  const started_s = world.env.wall_s();
  const series = openSeries(world, args, ctx);
  const { store, folder } = series;
  await store.remove(folder, args.ids.map(manifestName));
  const catalog = await readCatalog(series);
  ctx.signal.throwIfAborted();
  const garbage = garbageOf(catalog, started_s);
  await store.remove(folder, garbage);
  return { freed_bytes: garbage.reduce((sum, name) => sum + catalog.files.get(name)!, 0) };
};
