/**
 * Determines which instance a backup belongs to. Backups are stored under an instance name, but several
 * instances may have had that name. The functions have no side effects.
 */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

/** What a backup says about the instance that it was taken of. */
export interface BackupOrigin {
  /** The UUID of the instance, or '' if the backup's manifest cannot be read. */
  readonly instance_uuid: string;
  /**
   * If the instance had been re-created from a backup, the UUID of the original instance
   * ({@link Instance.original_uuid}).
   */
  readonly original_uuid?: string;
}

/**
 * Returns an ID that stays the same when the instance is renamed, and when it is removed and re-created from
 * its backup.
 */
export const identityOf = ({ uuid, original_uuid }: Pick<Instance, 'uuid' | 'original_uuid'>): string =>
  original_uuid ?? uuid;

/** The identity of the instance that the backup belongs to. */
export const ownerOf = ({ instance_uuid, original_uuid }: BackupOrigin): string =>
  original_uuid ?? instance_uuid;

/**
 * Whether the backup belongs to a different instance than the one with this identity. Returns false if the
 * backup's manifest cannot be read, because the backup may then be the instance's own.
 * @param identity Undefined if no instance has the name, so that there is nothing to compare with.
 */
export const isOfAnother = (backup: BackupOrigin, identity: string | undefined): boolean =>
  identity !== undefined && backup.instance_uuid !== '' && ownerOf(backup) !== identity;

export function findByIdentity(state: TableReader, identity: string): Instance | undefined {
  return (
    state.get('instances', identity) ??
    state.list('instances').find(({ original_uuid }) => original_uuid === identity)
  );
}

export const otherInstanceRefusal = (id: string, name: string): string =>
  `backup ${id} belongs to another instance that had the name ${name}; to use it anyway, add --other-instance (other_instance), which needs the right cluster:modify`;
