/** The driver interface for backups of instances on this host. */

import type { DiskSpec, StorageDriver } from '../storage/types.ts';

/** Backups of instances on this host, by the instance's name. One that is not complete is none. */
export interface BackupDriver {
  /** Reads and writes their images. */
  readonly images: StorageDriver;
  /** `logical_id` of a disk's image, in a backup that is `complete` or in the one that is being written. */
  imageOf(name: string, disk_uuid: string, complete: boolean): DiskSpec['logical_id'];
  list(): Promise<readonly string[]>;
  /** As it was given to {@link complete}; null: there is none. */
  describe(name: string): Promise<string | null>;
  /** An empty one, to be written. The former one stays until the new one is complete. */
  begin(name: string): Promise<void>;
  complete(name: string, description: string): Promise<void>;
  giveUp(name: string): Promise<void>;
  /** Resolves with whether there was one. */
  remove(name: string): Promise<boolean>;
}
