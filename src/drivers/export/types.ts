/** The driver interface for backups of instances on this host. */

import type { ExportDoubt } from '../../config/copies/doubt-marks.ts';
import type { DataMap } from '../storage/copy/data-map.ts';
import type { DiskAccess, DiskSpec, StorageDriver } from '../storage/types.ts';

export const chunk_bytes = 1 << 20;
/** Hosts ask each other for the chunks with data in windows of this size. */
export const window_bytes = 4_096 * chunk_bytes;

export interface ChunkReader {
  readonly map: DataMap;
  /** Null if the chunk is all zeros. Only the last one can be short. */
  read(offset: number): Promise<Uint8Array | null>;
}

/** The files of a backup that is being written. Ranges that are never written read as zeros. */
export interface Draft {
  /** @param bytes at most one chunk */
  write(file: string, offset: number, bytes: Uint8Array): Promise<void>;
  /** Gives the file its size, and makes it durable. */
  finish(file: string, size_bytes: number): Promise<void>;
}

/**
 * The backups (exports) of instances on this host, by instance name. An incomplete backup is treated as if it
 * did not exist.
 */
export interface BackupDriver {
  /** The storage driver that reads and writes the disk images of the backups. */
  readonly images: StorageDriver;
  /**
   * Returns the `logical_id` of a disk's image. If `complete` is true, it is in the finished backup.
   * Otherwise it is in the backup that is being written.
   */
  imageOf(name: string, disk_uuid: string, complete: boolean): DiskSpec['logical_id'];
  list(): Promise<readonly string[]>;
  /** Returns the marks of the backups that were read from a doubtful replica. */
  doubts?(): Promise<readonly ExportDoubt[]>;
  /** Returns a counter that increases whenever this driver completes or removes a backup. */
  changes(): number;
  directoryOf(name: string): string;
  /**
   * Reads a small text file, such as the description of a backup, from any path. Resolves with null if the
   * file does not exist.
   */
  readText(path: string): Promise<string | null>;
  /** Returns the size of a disk dump in bytes, or null unless it is a regular file. */
  dumpSize(path: string): Promise<number | null>;
  withChunks<T>(
    source: DiskAccess,
    size_bytes: number,
    signal: AbortSignal,
    use: (reader: ChunkReader) => Promise<T>,
  ): Promise<T>;
  /** Returns the description that was passed to {@link complete}, or null if there is none. */
  describe(name: string): Promise<string | null>;
  /** Starts a new, empty backup. The previous backup stays until the new one is complete. */
  begin(name: string): Promise<void>;
  /**
   * Like {@link begin}, for writing through {@link draft}. `attempt` identifies this try, and any other open
   * attempt for the same backup is abandoned.
   */
  openDraft(name: string, attempt: string): Promise<void>;
  /**
   * Returns the files of an attempt that {@link openDraft} has begun.
   * @throws DriverError unless the attempt is open. No attempt survives a restart of the agent, because
   * unsynced data may be missing afterwards.
   */
  draft(name: string, attempt: string): Draft;
  /** @param config The description in Ganeti's format, which is stored as `config.ini`. */
  complete(name: string, description: string, config?: string): Promise<void>;
  giveUp(name: string): Promise<void>;
  /** Removes a backup, and resolves with whether it existed. */
  remove(name: string): Promise<boolean>;
}
