/**
 * Assembles the qcow2 files of a recovery point (a backup received from a paired cluster) whose data has
 * arrived as separate blocks. Those blocks are "held" in a folder of their own until then. This code must run
 * on a node that has direct access to the backup target's directory.
 */

import { join } from 'node:path';
import { checksumsName } from '../../../../drivers/backup-store/chain-checksums.ts';
import { pathParts } from '../../../../drivers/backup-store/file-names.ts';
import type { ActionWorld } from '../../../base/steps/types.ts';
import { sizesByName } from '../../backups/catalog.ts';
import { diskFileName, disksOf, type Manifest, newBackupId } from '../../backups/manifest.ts';
import type { OpenSeries } from '../../backups/series.ts';
import { storeDriver } from '../../backups/stores.ts';
import type { Held } from '../transfer/held-blocks.ts';
import { held_folder, heldName } from '../transfer/held-files.ts';
import { abandonedParts, partName } from '../transfer/part-files.ts';

/**
 * The held blocks are copied into the files. A late write of the sender therefore cannot change the recovery
 * point, and after a failure the blocks are still there for the next attempt.
 */
export async function assembleFiles(
  { env, drivers, state }: ActionWorld,
  { target, folder, task }: OpenSeries,
  { directory, key }: Held,
  manifest: Manifest,
): Promise<void> {
  const pathOf = (...names: readonly string[]): string => join(target.location, ...pathParts(...names));
  const present = sizesByName(await directory.files(folder));
  // The files are assembled under a new ID, because the sender cannot write the provisional files of another
  // ID. Such files that a crash has left behind count as abandoned, and are removed first.
  task('').signal.throwIfAborted();
  await directory.remove(folder, abandonedParts(state, [...present.keys()]));
  const draft_id = newBackupId(env.wall_s(), env.uuid());
  const drafts = new Map<string, string>();
  try {
    for (const [at, { chain, size_bytes }] of disksOf(manifest).entries()) {
      const layer = chain.at(-1)!;
      if (present.has(layer.name)) continue;
      const draft = diskFileName(draft_id, at);
      const [file, checksums] = [partName(draft), partName(checksumsName(draft))];
      // The qcow2 file is renamed last, because a repeated attempt takes its presence to mean that the disk
      // is done.
      drafts.set(checksums, checksumsName(layer.name)).set(file, layer.name);
      const paths = {
        metadata: pathOf(folder, partName(layer.name)),
        held: pathOf(held_folder, heldName(key, at)),
        file: pathOf(folder, file),
        checksums: pathOf(folder, checksums),
      };
      await storeDriver(drivers)
        .assemble(
          { layer, size_bytes, backing: chain.at(-2)?.name ?? null, paths },
          task(`storing disk ${at}`),
        )
        .catch((error: Error) => Promise.reject(new Error(`${folder}/${layer.name}: ${error.message}`)));
    }
    for (const [draft, name] of drafts) await directory.rename(folder, draft, name);
  } catch (error) {
    await directory.remove(folder, [...drafts.keys()]).catch(() => undefined);
    throw error;
  }
}
