/** The driver interface for backups of instances on this host. */

import type { DiskAccess, DiskSpec, StorageDriver } from '../storage/types.ts';

export const chunk_bytes = 1 << 20;
export const window_bytes = 4_096 * chunk_bytes;

export interface ChunkReader {
  /** The offsets, in order, of the chunks that may hold data in the window that begins at `start`. */
  map(start: number): Promise<readonly number[]>;
  /** Null if the chunk is all zeros. Only the last one can be short. */
  read(offset: number): Promise<Uint8Array | null>;
}

/** The files of a backup that is being written. What is not written reads as zeros. */
export interface Draft {
  /** @param bytes at most one chunk */
  write(file: string, offset: number, bytes: Uint8Array): Promise<void>;
  /** Gives the file its size, and makes it durable. */
  finish(file: string, size_bytes: number): Promise<void>;
}

/** Backups of instances on this host, by the instance's name. One that is not complete is none. */
export interface BackupDriver {
  /** Reads and writes their images. */
  readonly images: StorageDriver;
  /** `logical_id` of a disk's image, in a backup that is `complete` or in the one that is being written. */
  imageOf(name: string, disk_uuid: string, complete: boolean): DiskSpec['logical_id'];
  list(): Promise<readonly string[]>;
  /** Grows whenever this driver has completed or removed a backup. */
  changes(): number;
  directoryOf(name: string): string;
  /** Reads a description in any directory; null if the file does not exist. */
  readText(path: string): Promise<string | null>;
  /** In bytes; null unless it is a regular file. */
  dumpSize(path: string): Promise<number | null>;
  withChunks<T>(
    source: DiskAccess,
    size_bytes: number,
    signal: AbortSignal,
    use: (reader: ChunkReader) => Promise<T>,
  ): Promise<T>;
  /** As it was given to {@link complete}; null: there is none. */
  describe(name: string): Promise<string | null>;
  /** An empty one, to be written. The former one stays until the new one is complete. */
  begin(name: string): Promise<void>;
  /** Like {@link begin}, for writing through {@link draft}. It ends any other attempt. */
  openDraft(name: string, attempt: string): Promise<void>;
  /**
   * @throws DriverError unless the attempt is open. None survives a restart, after which unsynced data may be
   * missing.
   */
  draft(name: string, attempt: string): Draft;
  /** @param config the same for Ganeti, as its `config.ini` */
  complete(name: string, description: string, config?: string): Promise<void>;
  giveUp(name: string): Promise<void>;
  /** Resolves with whether there was one. */
  remove(name: string): Promise<boolean>;
}
