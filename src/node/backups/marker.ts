/** The file that marks a directory or bucket as a backup target. It tells a target from the mount point of a share that is not mounted. */

import type { BackupTarget } from '../../config/backups.ts';
import type { BackupStore } from '../../drivers/backup-store/types.ts';
import type { Actions } from '../actions/types.ts';
import { openStore, storeDriver } from './stores.ts';

/** No instance has a name that begins with an underscore. */
const marker_name = '_skein-target.txt';

const markerText = (
  token: string,
): string => `This is a backup target of Skein (${token}). Do not delete this file.
Each folder holds the backups of one instance, and each ID.json describes one backup.
Its "chains" list the qcow2 files of each disk, with their SHA-256 sums.
To restore a disk: qemu-img convert -f qcow2 -O raw ID.disk0.qcow2 disk0.raw
`;

/** @throws Error for a directory without the marker */
export async function needMounted(store: BackupStore, { kind, location }: BackupTarget): Promise<void> {
  if (kind === 's3' || (await store.readTexts('', [marker_name]))[0] !== null) return;
  throw new Error(
    `${location}/${marker_name} is missing; mount the target's file system, or remove the target and add it again`,
  );
}

/** A target that has its marker already is not written to, so it may be read-only. */
export const probeTarget: Actions['backup.probe'] = async (world, { target, mode, token }) => {
  const { kind, location, timeout_s } = target;
  if (mode === 'create' && kind !== 's3')
    await storeDriver(world.drivers).directory(location, timeout_s).create();
  const store = openStore(world, target);
  if (mode === 'undo') {
    // The marker may be on a bare mount point, where it would later pass for the share.
    if (kind === 'shared' && (await store.readTexts('', [marker_name]))[0] === markerText(token))
      await store.remove('', [marker_name]);
    return null;
  }
  if ((await store.files('')).some(({ name }) => name === marker_name)) return null;
  if (mode === 'check')
    throw new Error(`${location} is not shared: a file that another node wrote there is missing on this one`);
  await store.writeText('', marker_name, markerText(token));
  return null;
};
