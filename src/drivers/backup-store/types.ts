/** The driver interface for backup targets: directories and S3 buckets that hold chains of qcow2 files. */

import type { BlockChecksum } from '../nbd/block-checksums.ts';
import type { DiskAccess } from '../storage/types.ts';
import type { Encoding, FileSuffix, Filters, StoredAs } from './encoding/types.ts';

/** A backup as it is listed. Times are in seconds since 1970. */
export interface BackupEntry {
  readonly id: string;
  /** The name that the instance had. */
  readonly instance: string;
  /** '' if the manifest is unreadable. */
  readonly instance_uuid: string;
  /** The uuid that the instance had first, if it had been re-created from a backup. */
  readonly original_uuid?: string;
  /** The UUID of the project that the instance belonged to. */
  readonly project?: string;
  readonly time: number;
  /** How far the Raft log of a cluster was when it made the backup. Earlier releases did not record that. */
  readonly log?: { readonly cluster_uuid: string; readonly index: number };
  /**
   * Present if its place among the other backups is only inferred: the latest date of it and those that it
   * builds on.
   */
  readonly inferred_time?: number;
  readonly kind: 'full' | 'incremental';
  /** Of its own files, without those that it builds on. */
  readonly size_bytes: number;
  /** Why it is not incremental. */
  readonly full_reason: string | null;
  readonly consistency: 'stopped' | 'frozen' | 'crash';
  /** Why it cannot be restored, as far as a listing shows that. */
  readonly problem: string | null;
  readonly verified: Verification | null;
}

export interface Verification {
  readonly time: number;
  /** A restored copy was booted. */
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

/** How the transfer process reaches the data of one file. */
export type Endpoint = { readonly filters?: Filters } & (
  | { readonly kind: 'file'; readonly path: string }
  | RcloneEndpoint
  | { readonly kind: 'socket'; readonly path: string }
);

/** A target. It has one folder for each instance. Every call ends in bounded time. */
export interface BackupStore {
  /** Of the large files that it writes. */
  readonly suffix?: FileSuffix;
  /** Rejects if the key is not valid, or if this host lacks a program for writing. */
  checkEncoding?(): Promise<void>;
  folders(): Promise<readonly string[]>;
  /** Empty if the folder does not exist. */
  files(folder: string): Promise<readonly StoredFile[]>;
  /** Of small files, in the same order. */
  readTexts(folder: string, names: readonly string[]): Promise<readonly (string | null)[]>;
  /** The file appears whole or not at all, and is durable. */
  writeText(folder: string, name: string, text: string): Promise<void>;
  /** A file that does not exist is no error. */
  remove(folder: string, names: readonly string[]): Promise<void>;
  /** @param suffix that the file was written with; by default the present one */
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
  /** It is durable when this resolves. */
  rename(folder: string, from: string, to: string): Promise<void>;
  /** Of the target's file system. */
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

/** One qcow2 file of a chain. */
export interface Layer extends HashedFile {
  /** The checksums of its clusters. A restore does not need them, and earlier releases wrote none. */
  readonly checksums?: HashedFile;
  /** The other fields describe the file before it was compressed or encrypted. */
  readonly stored?: StoredAs;
  /**
   * The size of the disk when the file was written, if it has grown since. Only recovery points have such
   * files.
   */
  readonly disk_bytes?: number;
}

export interface TransferTask {
  readonly signal: AbortSignal;
  /** The transfer fails when it has made no progress for this long. */
  readonly timeout_s: number;
  progress(done_bytes: number, total_bytes: number): void;
}

/** Selects what is written, as a file on top of `backing`. */
export interface Changes {
  readonly backing: string;
  /** The dirty bitmap that marks the changes. */
  readonly bitmap?: string;
  /** The changes themselves, in bytes. */
  readonly ranges?: readonly (readonly [offset: number, length: number])[];
  /**
   * Without a bitmap or ranges, the disk is compared with these: one for each file of the chain, in its
   * order.
   */
  readonly checksums?: readonly HashedFile[];
  /**
   * Nothing is compared. Every cluster that `checksums` name is written, so the file can replace their files.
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
  /** It was just created, and reads as zeros. */
  readonly is_new: boolean;
  /** What `StorageDriver.isThin` says of it. */
  readonly is_thin?: boolean;
  /** The index of the first file to write, if it has those before it already. */
  readonly first?: number;
  /** Fences the process that writes it. */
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

/** How to make a file that was saved as blocks. */
export interface Assembly {
  readonly layer: Layer;
  readonly backing: string | null;
  /** Of the disk. */
  readonly size_bytes: number;
  /**
   * On this host. `held` begins the paths of the files with the blocks (held-layout.ts). The last two are
   * created.
   */
  readonly paths: Readonly<Record<'metadata' | 'held' | 'file' | 'checksums', string>>;
}

export interface BackupStoreDriver {
  directory(path: string, timeout_s: number): DirectoryStore;
  /**
   * @param until with it, every call outlasts an outage, and not only the transfers. The signal ends all
   * calls.
   */
  s3(settings: S3Settings, timeout_s: number, until?: AbortSignal): BackupStore;
  /** Makes a store of another node's directory. */
  relay(remote: RemoteDirectory): BackupStore;
  /** Adds compression and encryption to a store. */
  encoded(store: BackupStore, encoding: Encoding): BackupStore;
  save(disk: DiskSource, to: Series, name: string, task: TransferTask): Promise<Layer>;
  /**
   * Describes the same files as `save`, but writes only the qcow2 metadata. The data goes to `consume`,
   * except for that from `end_cluster` on.
   */
  saveBlocks(
    disk: DiskSource,
    to: Series,
    name: string,
    blocks: { readonly consume: BlockConsumer; readonly end_cluster: number | null },
    task: TransferTask,
  ): Promise<Layer>;
  /** Passes on the data from a cluster on, without most of its zeros. It cannot find changes by checksums. */
  sendRest(
    disk: DiskSource,
    first_cluster: number,
    consume: BlockConsumer,
    task: TransferTask,
  ): Promise<void>;
  /** Rejects unless the new files have the layer's checksums. Their data is durable afterwards. */
  assemble(assembly: Assembly, task: TransferTask): Promise<void>;
  /**
   * Checks the chain's checksum files, and computes those that are missing or damaged from the data.
   * @param prefix begins the names of new files
   * @returns the chain with checksums for every file, or why they cannot be had
   */
  completeChecksums(
    series: Series,
    chain: readonly Layer[],
    size_bytes: number,
    prefix: string,
    task: TransferTask,
  ): Promise<readonly Layer[] | string>;
  /** From the checksum files of a chain. It is equal for chains that have the same data. */
  digest(
    from: Series,
    checksums: readonly HashedFile[],
    size_bytes: number,
    task: TransferTask,
  ): Promise<string>;
  /**
   * How many bytes of a part of a disk differ from the chain's checksums, at least. Beyond the chain's end it
   * expects zeros.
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
   * Checks the files as it reads them, so a failure leaves the disk partly written. The data is durable
   * afterwards.
   */
  load(
    from: Series,
    chain: readonly Layer[],
    size_bytes: number,
    disk: DiskDestination,
    task: TransferTask,
  ): Promise<void>;
}
