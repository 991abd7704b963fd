/**
 * Which instance a backup belongs to. Backups are filed under a name, but several instances may have had that
 * name. Pure.
 */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';

/** What a backup says about the instance that it was taken of. */
export interface BackupOrigin {
  /** '' if the manifest cannot be read. */
  readonly instance_uuid: string;
  /** See {@link Instance.original_uuid}. */
  readonly original_uuid?: string;
}

/** It stays the same when the instance is renamed, and when it is removed and re-created from its backup. */
export const identityOf = ({ uuid, original_uuid }: Pick<Instance, 'uuid' | 'original_uuid'>): string =>
  original_uuid ?? uuid;

/** The identity of the instance that the backup belongs to. */
export const ownerOf = ({ instance_uuid, original_uuid }: BackupOrigin): string =>
  original_uuid ?? instance_uuid;

/**
 * False for a backup whose manifest cannot be read, because it may be the instance's own.
 * @param identity undefined if no instance has the name, so that there is none to compare with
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
