/**
 * The driver interface for backup targets, which are directories and S3 buckets. They store each disk as a
 * chain of qcow2 files: one for the full backup, and one for each incremental backup.
 */

import type { Doubt } from '../../config/copies/doubt-marks.ts';
import type { BlockChecksum } from '../nbd/block-checksums.ts';
import type { DiskAccess } from '../storage/types.ts';
import type { Encoding, FileSuffix, Filters, StoredAs } from './encoding/types.ts';

/** A backup as it is listed. Times are in seconds since 1970. */
export interface BackupEntry {
  readonly id: string;
  /** The name that the instance had when the backup was made. */
  readonly instance: string;
  /** '' if the manifest is unreadable. */
  readonly instance_uuid: string;
  /** The instance's first UUID, if the instance had itself been re-created from a backup. */
  readonly original_uuid?: string;
  /** The UUID of the project that the instance belonged to. */
  readonly project?: string;
  readonly time: number;
  /**
   * The cluster that made the backup, and the index of its Raft log at that time, which orders backups
   * independently of the clock. Earlier releases did not record this.
   */
  readonly log?: { readonly cluster_uuid: string; readonly index: number };
  /**
   * Present if the backup's position among the other backups could only be inferred. It is the latest of the
   * times of this backup and of the backups that it builds on.
   */
  readonly inferred_time?: number;
  readonly kind: 'full' | 'incremental';
  /** The size of the backup's own files, without the backups that it builds on. */
  readonly size_bytes: number;
  /**
   * A message that says why a full backup was made instead of an incremental one. Null for an incremental
   * backup, and for one whose manifest is unreadable.
   */
  readonly full_reason: string | null;
  readonly consistency: 'stopped' | 'frozen' | 'crash';
  /** Set if the backup was read from a doubtful replica. */
  readonly doubt?: Doubt;
  /**
   * A message that says why the backup cannot be restored, or null if listing the backups has shown no
   * problem.
   */
  readonly problem: string | null;
  readonly verified: Verification | null;
}

export interface Verification {
  readonly time: number;
  /** True if the verification also booted a restored copy. */
  readonly booted: boolean;
  readonly error: string | null;
}

export interface StoredFile {
  readonly name: string;
  readonly size_bytes: number;
}

export interface RcloneEndpoint {
  readonly kind: 'rclone';
  readonly program: string;
  readonly remote: string;
  /** The server that rclone connects to, which is not its endpoint if the bucket is part of the host name. */
  readonly origin: string;
  readonly env: Readonly<Record<string, string>>;
  readonly timeout_s: number;
}

/** How the child process that transfers a backup file reaches that file. */
export type Endpoint = { readonly filters?: Filters } & (
  | { readonly kind: 'file'; readonly path: string }
  | RcloneEndpoint
  | { readonly kind: 'socket'; readonly path: string }
);

/**
 * Access to the files of a backup target, which has one folder for each instance. Every call ends in bounded
 * time.
 */
export interface BackupStore {
  /** The suffix of the large files that this store writes, which shows their compression and encryption. */
  readonly suffix?: FileSuffix;
  /** Rejects if the key is not valid, or if this host lacks a program for writing. */
  checkEncoding?(): Promise<void>;
  folders(): Promise<readonly string[]>;
  /** Empty if the folder does not exist. */
  files(folder: string): Promise<readonly StoredFile[]>;
  /** Returns the contents of small files in the order of `names`, with null for a missing file. */
  readTexts(folder: string, names: readonly string[]): Promise<readonly (string | null)[]>;
  /** The file appears whole or not at all, and is durable. */
  writeText(folder: string, name: string, text: string): Promise<void>;
  /** Removes the files. A file that does not exist is not an error. */
  remove(folder: string, names: readonly string[]): Promise<void>;
  /** @param suffix The suffix with which the file was written. The default is the store's current suffix. */
  withReader<T>(
    folder: string,
    name: string,
    use: (from: Endpoint) => Promise<T>,
    suffix?: FileSuffix,
  ): Promise<T>;
  /** The file is durable when this resolves. */
  withWriter<T>(folder: string, name: string, use: (to: Endpoint) => Promise<T>): Promise<T>;
}

/** A store that another node can use, because its large files can be read and written in pieces. */
export interface DirectoryStore extends BackupStore {
  /**
   * Creates the target's directory. No other call does that, so that a share which is not mounted is noticed.
   */
  create(): Promise<void>;
  readPiece(folder: string, name: string, offset: number, length: number): Promise<Uint8Array>;
  /** The first piece creates the file, and must be complete before others are written. */
  writePiece(folder: string, name: string, offset: number, bytes: Uint8Array): Promise<void>;
  sync(folder: string, name: string): Promise<void>;
  /** Renames a file. The change is durable when the promise resolves. */
  rename(folder: string, from: string, to: string): Promise<void>;
  /** Returns the free and total space of the target's file system. */
  space(): Promise<{ readonly free_bytes: number; readonly total_bytes: number }>;
}

export interface TemporaryDirectories {
  pathOf(name: string): string;
  /** Removes the directory with its contents. One that does not exist is no error. */
  remove(name: string): Promise<void>;
}

export type RemoteDirectory = Omit<
  DirectoryStore,
  'create' | 'suffix' | 'checkEncoding' | 'withReader' | 'withWriter'
>;

export interface S3Settings {
  readonly url: string;
  readonly region: string;
  readonly access_key: string;
  readonly secret_key: string;
}

export interface HashedFile extends StoredFile {
  readonly sha256: string;
}

/** The formats have the same files, and differ in the checksum of a qcow2 file ({@link FileSum}). */
export type BackupFormat = 1 | 2;

/** The checksum of a qcow2 file. Exactly one of the fields is present. */
export interface FileSum {
  /** Format 1: the sum of the file, which only one core can compute. */
  readonly sha256?: string;
  /** Format 2: the sum of a list that has one line for each 64 KiB of the file, with its hexadecimal sum. */
  readonly blocks_sha256?: string;
}

/** One qcow2 file of a chain. */
export interface Layer extends StoredFile, FileSum {
  /** The checksums of its clusters. A restore does not need them, and earlier releases wrote none. */
  readonly checksums?: HashedFile;
  /**
   * The stored form of a compressed or encrypted file. The other fields describe the file before it was
   * compressed or encrypted.
   */
  readonly stored?: StoredAs;
  /**
   * The size of the disk when the file was written, if it has grown since. Only backups that were replicated
   * from another cluster ("recovery points") have such files.
   */
  readonly disk_bytes?: number;
}

export interface TransferTask {
  /** Measures the target's file system. If it is given, `save` stops before that file system is full. */
  readonly space?: DirectoryStore['space'];
  readonly signal: AbortSignal;
  /** The transfer fails when it has made no progress for this long. */
  readonly timeout_s: number;
  progress(done_bytes: number, total_bytes: number): void;
}

/** Selects the clusters for an incremental file, which is written on top of the file `backing`. */
export interface Changes {
  readonly backing: string;
  /** The dirty bitmap that marks the changes. */
  readonly bitmap?: string;
  /** The changed ranges, in bytes. */
  readonly ranges?: readonly (readonly [offset: number, length: number])[];
  /**
   * The checksum file of each file of the chain, in the chain's order. Without a bitmap or ranges, the
   * changes are found by comparing the disk with them.
   */
  readonly checksums?: readonly HashedFile[];
  /**
   * If true, nothing is compared. Every cluster that is listed in `checksums` is written, so that the new
   * file can replace the files that those checksums belong to.
   */
  readonly merge?: boolean;
}

/** A disk to back up. */
export interface DiskSource {
  readonly access: DiskAccess;
  readonly size_bytes: number;
  readonly changes?: Changes;
}

/** A disk to restore to. */
export interface DiskDestination {
  readonly access: DiskAccess;
  readonly size_bytes: number;
  /** True if the disk was just created and reads as zeros. */
  readonly is_new: boolean;
  /** The result of `StorageDriver.isThin` for the disk. */
  readonly is_thin?: boolean;
  /**
   * The index of the first file of the chain to write, if the disk already has the data of the files before
   * it.
   */
  readonly first?: number;
  /**
   * Registers the process that writes the disk, so that it is killed if this host may no longer write to the
   * disk (fencing). The process writes nothing until this resolves.
   */
  readonly admit?: (pid: number) => Promise<void>;
  /** Runs when the disk is open, before the first write. */
  readonly opened?: () => Promise<void>;
}

/** A folder of a store. */
export interface Series {
  readonly store: BackupStore;
  readonly folder: string;
}

/** One cluster of a disk. */
export interface Block extends BlockChecksum {
  readonly bytes: Buffer;
}

/** Takes blocks in the order of the disk, and resolves when all are stored. */
export type BlockConsumer = (blocks: AsyncIterable<Block>) => Promise<void>;

/** The inputs for assembling a qcow2 file whose data was transferred as single blocks. */
export interface Assembly {
  readonly layer: Layer;
  readonly backing: string | null;
  /** The size of the disk. */
  readonly size_bytes: number;
  /**
   * Paths on this host. `metadata` is the file's qcow2 metadata, and `held` is the path prefix of the files
   * with the blocks (held-layout.ts). `file` and `checksums` are the files to create.
   */
  readonly paths: Readonly<Record<'metadata' | 'held' | 'file' | 'checksums', string>>;
}

export interface BackupStoreDriver {
  directory(path: string, timeout_s: number): DirectoryStore;
  /**
   * @param until If it is given, all calls are retried during an outage of the service. Otherwise only
   * transfers are. Aborting the signal ends all calls.
   */
  s3(settings: S3Settings, timeout_s: number, until?: AbortSignal): BackupStore;
  /** Makes a store of another node's directory. */
  relay(remote: RemoteDirectory): BackupStore;
  /** Adds compression and encryption to a store. */
  encoded(store: BackupStore, encoding: Encoding): BackupStore;
  /** @param format The default is 1, which every release can read. */
  save(disk: DiskSource, to: Series, name: string, task: TransferTask, format?: BackupFormat): Promise<Layer>;
  /**
   * Like `save`, and with the same result, but it writes only the qcow2 metadata to the store. The data of
   * the clusters before `end_cluster` goes to `consume`.
   */
  saveBlocks(
    disk: DiskSource,
    to: Series,
    name: string,
    blocks: { readonly consume: BlockConsumer; readonly end_cluster: number | null },
    task: TransferTask,
  ): Promise<Layer>;
  /**
   * Passes the disk's blocks from `first_cluster` on to `consume`, skipping most zero blocks. It cannot find
   * changes by comparing checksums.
   */
  sendRest(
    disk: DiskSource,
    first_cluster: number,
    consume: BlockConsumer,
    task: TransferTask,
  ): Promise<void>;
  /** Rejects unless the new files have the layer's checksums. Their data is durable afterwards. */
  assemble(assembly: Assembly, task: TransferTask): Promise<void>;
  /**
   * Checks the chain's checksum files, and computes any that are missing or damaged from the data.
   * @param prefix The prefix for the names of new checksum files.
   * @returns the chain with checksums for every file, or the reason why they cannot be computed
   */
  completeChecksums(
    series: Series,
    chain: readonly Layer[],
    size_bytes: number,
    prefix: string,
    task: TransferTask,
  ): Promise<readonly Layer[] | string>;
  /** Returns the names of the chain's checksum files that are damaged or cannot be read. */
  damagedChecksums(series: Series, chain: readonly Layer[], task: TransferTask): Promise<readonly string[]>;
  /** Computes a digest from the checksum files of a chain. Chains with the same data have the same digest. */
  digest(
    from: Series,
    checksums: readonly HashedFile[],
    size_bytes: number,
    task: TransferTask,
  ): Promise<string>;
  /**
   * Returns a lower bound on the number of bytes in a part of a disk that differ from the chain's checksums.
   * Beyond the end of the chain's data, zeros are expected.
   */
  differences(
    from: Series,
    chain: readonly Layer[],
    disk: DiskAccess,
    part: { readonly offset: number; readonly length: number },
    task: TransferTask,
  ): Promise<number>;
  /**
   * Rejects unless each file from the index `first` on has its size and checksum, and is a qcow2 file of a
   * disk with this size.
   */
  check(
    from: Series,
    chain: readonly Layer[],
    size_bytes: number,
    task: TransferTask,
    first?: number,
  ): Promise<void>;
  /**
   * Restores a chain to a disk. The files are checked while they are read, so a failure leaves the disk
   * partly written. After a success the data is durable.
   */
  load(
    from: Series,
    chain: readonly Layer[],
    size_bytes: number,
    disk: DiskDestination,
    task: TransferTask,
  ): Promise<void>;
}
