/** Deletes backups and recovery points, each with a permit of the rule for giving up copies. */

import { ownerOf } from '../../../config/backups/backup-owner.ts';
import type { Permit } from '../../../config/copies/rule.ts';
import type { StoredCopy } from '../../../config/copies/stored-copies.ts';
import type { BackupEntry, Series } from '../../../drivers/backup-store/types.ts';
import { manifestName } from './manifest.ts';

/** Retention counts the backups of each instance separately in each project. */
export const storedCopyOf = (entry: BackupEntry): StoredCopy => ({
  id: entry.id,
  group: `${ownerOf(entry)} ${entry.project ?? ''}`,
  problem: entry.problem ?? entry.verified?.error ?? null,
  doubt: entry.doubt ?? null,
});

/** Deletes only the manifests. The files that no other backup needs are garbage afterwards. */
export const removeBackups = ({ store, folder }: Series, permits: readonly Permit[]): Promise<void> =>
  store.remove(
    folder,
    permits.map(({ copy }) => manifestName(copy.id)),
  );
