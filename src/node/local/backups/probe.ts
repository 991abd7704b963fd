/**
 * Tests a backup target that is being added, or that gets a new encryption key. A marker file in the target
 * identifies it, and shows whether all nodes see the same directory.
 */

import { duplicateRefusal } from '../../../config/backups/backups.ts';
import type { Actions } from '../../base/steps/types.ts';
import { overlapWithPools } from '../pools/overlap.ts';
import { findDuplicate } from './duplicates.ts';
import { marker_name, markerText, needMounted } from './marker.ts';
import { openStore, storeDriver } from './stores.ts';
import { installKey } from './target-key.ts';
import { whyReadOnly } from './target-owner.ts';

/**
 * If the target already has its marker file, it need not be writable. This action never makes this cluster
 * the target's owner, which is the one cluster that may write backups to it.
 */
export const probeTarget: Actions['backup.probe'] = async (world, { target, mode, token }) => {
  const { name, kind, location, timeout_s } = target;
  const is_new_directory = kind !== 's3' && (mode === 'create' || mode === 'check');
  const overlap = is_new_directory ? await overlapWithPools(world, location) : null;
  if (overlap !== null) throw new Error(overlap);
  if (mode === 'create' && kind !== 's3')
    await storeDriver(world.drivers).directory(location, timeout_s).create();
  const store = openStore(world, target);
  if (mode === 'undo') {
    // Remove the marker that this job wrote. It may be on the mount point of an unmounted share, where it
    // would later make the directory look like the share.
    if (kind === 'shared' && (await store.readTexts('', [marker_name]))[0] === markerText(token))
      await store.remove('', [marker_name]);
    return null;
  }
  await store.checkEncoding?.();
  if (mode === 'encrypt') {
    await needMounted(store, { ...target, ctime: 0 });
    await installKey(world, target, true, await whyReadOnly(world, store, name));
    return null;
  }
  const has_marker = (await store.files('')).some((file) => file.name === marker_name);
  if (mode === 'check') {
    if (has_marker || kind === 's3') return null;
    throw new Error(`${location} is not shared: a file that another node wrote there is missing on this one`);
  }
  if (!has_marker) await store.writeText('', marker_name, markerText(token));
  const read_only = await whyReadOnly(world, store, name);
  const duplicate = await findDuplicate(world, target, read_only === null);
  if (duplicate !== null) throw new Error(duplicateRefusal(duplicate));
  await installKey(world, target, false, read_only);
  return read_only === null ? null : { read_only };
};
