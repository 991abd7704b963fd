/**
 * Defines the marker file that identifies a directory or bucket as a backup target. The marker distinguishes
 * a target from the empty mount point of a network share that is not mounted.
 */

import type { BackupTarget } from '../../../config/backups/backups.ts';
import type { BackupStore } from '../../../drivers/backup-store/types.ts';

/** The name cannot collide with an instance's folder, because no instance name begins with an underscore. */
export const marker_name = '_skein-target.txt';

/** The name prefix of the files that say which cluster owns the target (target-owner.ts). */
export const owner_prefix = '_skein-owner-';
export const ownerFileName = (cluster_uuid: string): string => `${owner_prefix}${cluster_uuid}.txt`;

export const markerText = (
  token: string,
): string => `This is a backup target of Skein (${token}). Do not delete this file.
Each folder holds the backups of one instance, and each ID.json describes one backup.
Its "chains" list the qcow2 files of each disk, with their checksums.
"sha256" is the result of: sha256sum FILE
"blocks_sha256" is the result of: split -b 64K --filter=sha256sum FILE | cut -c -64 | sha256sum
To restore a disk: qemu-img convert -f qcow2 -O raw ID.disk0.qcow2 disk0.raw
`;

/**
 * Checks that a directory target is mounted, by looking for its marker file.
 * @throws Error if the target is a directory without the marker file.
 */
export async function needMounted(store: BackupStore, { kind, location }: BackupTarget): Promise<void> {
  if (kind === 's3' || (await store.readTexts('', [marker_name]))[0] !== null) return;
  throw new Error(
    `${location}/${marker_name} is missing; mount the target's file system, or remove the target and add it again`,
  );
}
