/**
 * The interface of a storage driver, which implements one disk template (kind of storage) on this host. Every
 * call is idempotent, because a job repeats its unfinished work after a crash. testing/contract.ts checks
 * these guarantees for every driver.
 */

import type { PoolName } from '../../config/disk-templates.ts';
import type { Cluster, Params } from '../../config/model.ts';
import type { LogicalId } from '../../config/value-types.ts';
import type { DiskExport } from '../nbd/disk-reader.ts';
import type { Capabilities } from '../types.ts';
import type { MappedRange } from './copy/data-map.ts';
import type { LoopControl } from './copy/visit-chunks.ts';
import type { VolumeManager } from './lvm/types.ts';
import type { Replication } from './replication.ts';

/** What a driver may know about its host. */
export interface StorageHost {
  /** The current configuration; undefined until this host is in a cluster. */
  cluster(): Cluster | undefined;
  /** This host's node; undefined until it is in a cluster. */
  nodeUuid(): string | undefined;
  /**
   * The template's parameters on this node: the defaults, the cluster's and its group's.
   * {@link DiskSpec.params} override them.
   */
  diskParams(template: string): Params;
  /**
   * The agent's data and run directories, and additional directories with storage providers. If undefined,
   * the defaults are used.
   */
  readonly directories?: {
    readonly data: string;
    readonly run: string;
    readonly providers: readonly string[];
  };
  /** The node parameters in effect on this node. */
  nodeParams?(): Params;
}

export interface DiskSpec {
  readonly uuid: string;
  readonly instance_name: string;
  readonly index: number;
  /** The size in MiB. */
  readonly size: number;
  readonly mode: 'rw' | 'ro';
  /**
   * Identifies the volume. The disk template's definition creates it, and only that definition and the driver
   * know what its elements mean.
   */
  readonly logical_id: readonly (string | number)[];
  /** The disk's own parameters. */
  readonly params?: Params;
  /**
   * The disk's name, if it has one and its template uses external storage providers, whose scripts receive
   * it.
   */
  readonly name?: string;
}

/** How a process on this host opens an active volume. */
export type DiskAccess =
  | { readonly kind: 'file' | 'block'; readonly path: string }
  | {
      readonly kind: 'uri';
      readonly uri: string;
      /**
       * Set if the URI is that of a capture, which is a point-in-time view of a running guest's disk. Each
       * part of it can be read only once.
       */
      readonly capture?: DiskExport;
    };

/**
 * How a volume will be used. `migration` means that another host still has the volume open, and writes to it
 * until the migration is complete.
 */
export type DiskUse = 'exclusive' | 'migration';

export interface VolumeInfo {
  readonly exists: boolean;
  /** The size in MiB, or 0 if the volume does not exist. */
  readonly size: number;
  /** Names the volume in messages and in {@link StorageDriver.list}. To open it, use `activate`. */
  readonly path: string;
  /**
   * True if the volume's growth was interrupted. {@link StorageDriver.grow} must complete it before a guest
   * uses the volume.
   */
  readonly unfinished?: true;
}

export interface PoolUsage {
  readonly pool: PoolName;
  /** The directory, volume group or pool. */
  readonly location: string;
  /** The total and the free space. Both are 0 if the pool does not exist. */
  readonly total_mib: number;
  readonly free_mib: number;
  /** The size of a volume must be a multiple of this. If it is undefined, any size is possible. */
  readonly extent_mib?: number;
  /** Why the pool cannot be read; its sizes are 0 then. */
  readonly problem?: string;
  /**
   * Messages about conditions that an administrator must attend to. A message stays the same while its
   * condition lasts.
   */
  readonly warnings?: readonly string[];
  /**
   * The percentage that a thin pool has reached, keyed by the text of each warning about a thin pool that is
   * filling up.
   */
  readonly fill_percents?: Readonly<Record<string, number>>;
  /** With exclusive storage, the number of all physical volumes and of the empty ones. */
  readonly spindles?: { readonly total: number; readonly free: number };
  /** The logical sector size of a volume group. */
  readonly sector_bytes?: number;
  /** The thin pool inside a volume group, if new volumes go there. */
  readonly thin_pool?: Pick<PoolUsage, 'total_mib' | 'free_mib' | 'problem'>;
}

/** The markers by which the storage at a location is recognized. Changes are durable and idempotent. */
export interface PoolMarkers {
  /**
   * Rejects if the storage does not exist or cannot be read.
   * @param cached If true, the answer may be as old as that of {@link StorageDriver.pools}.
   */
  read(location: string, cached?: boolean): Promise<readonly string[]>;
  add(location: string, marker: string): Promise<void>;
  remove(location: string, marker: string): Promise<void>;
}

export interface DiskCopyOptions extends LoopControl {
  /** True if the source is about to be removed, so that the copy may be a hard link to it. */
  readonly may_share: boolean;
  /** True if the copy is optional, so that it must fail before it fills a file system (space-reserve.ts). */
  readonly keeps_reserve?: boolean;
  readonly signal: AbortSignal;
}

/** Reads and writes an active volume. Offsets and lengths are in bytes. */
export interface VolumeIo {
  /** The SHA-256 of each `block_bytes` of a range. */
  hash(disk: DiskSpec, offset: number, length: number, block_bytes: number): Promise<readonly string[]>;
  read(disk: DiskSpec, offset: number, length: number): Promise<Uint8Array>;
  /** The data is durable only after {@link sync}. */
  write(disk: DiskSpec, offset: number, bytes: Uint8Array): Promise<void>;
  sync(disk: DiskSpec): Promise<void>;
  /**
   * Compresses ranges that are sent to another host, without blocking the event loop. If it is undefined,
   * they are sent uncompressed.
   */
  readonly packing?: {
    pack(bytes: Uint8Array): Promise<Uint8Array>;
    unpack(packed: Uint8Array, most_bytes: number): Promise<Uint8Array>;
  };
}

export interface StorageDriver extends VolumeIo {
  capabilities(): Promise<Capabilities>;
  /** Measures the pool at `location`, or else the template's default pools. Never rejects. */
  pools(location?: string): Promise<readonly PoolUsage[]>;
  /**
   * The {@link VolumeInfo.path} of everything in those pools, including what other templates have put there.
   * Only drivers of directories take a location.
   */
  list(location?: string): Promise<readonly string[]>;
  /** Present if the template's storage can be a named pool. */
  readonly markers?: PoolMarkers;
  info(disk: DiskSpec): Promise<VolumeInfo>;
  /** Finds the data of an active volume between two offsets. Present if the storage can report holes. */
  mapData?(disk: DiskSpec, offset: number, end: number): Promise<MappedRange>;
  /**
   * A new volume reads as zeros. Rejects with `exists` if it exists with another size. A failure leaves
   * nothing behind.
   */
  create(disk: DiskSpec): Promise<void>;
  /**
   * Like {@link create}, with the data of `source`, which must not change meanwhile. If the volume exists, it
   * is complete.
   */
  copy(disk: DiskSpec, source: DiskAccess, options: DiskCopyOptions): Promise<void>;
  /**
   * Grows the volume to the size in `disk`, and never shrinks it. The new part reads as zeros.
   * @param fence Controls the programs that zero the new part, if another host can take the volume over.
   */
  grow(disk: DiskSpec, fence?: WriteFence): Promise<void>;
  /** Deactivates the volume first, if necessary. */
  remove(disk: DiskSpec): Promise<void>;
  /**
   * Durably gives a closed volume another name in the same directory or volume group. Rejects if that name is
   * taken. Present if the volumes can be replicas of a `mirror` disk.
   */
  rename?(from: DiskSpec, to: DiskSpec): Promise<void>;
  /** Makes an existing volume usable on this host. It must be cheap for a volume that is active already. */
  activate(disk: DiskSpec, use: DiskUse): Promise<DiskAccess>;
  /**
   * Undoes `activate`. Activations are not counted, so one call undoes all of them. A volume that is missing,
   * or open in a process, is left alone.
   */
  deactivate(disk: DiskSpec): Promise<void>;
  /**
   * Gives `use` a driver whose writes are done by a separate process. The host's supervisor process can kill
   * that process before another host takes the disk over. Undefined for templates whose disks no other host
   * can take over.
   */
  fenced?<T>(fence: WriteFence, use: (storage: StorageDriver) => Promise<T>): Promise<T>;
  /**
   * For storage that allocates whole extents. Rejects unless all of these volumes could be created, or grown
   * if they exist. Resolves to their sizes in MiB, which are rounded up only with `round`. It changes
   * nothing.
   */
  fit?(disks: readonly DiskSpec[], round: boolean): Promise<readonly number[]>;
  /**
   * Whether the volume is thin: writing zeros to it would allocate space, and any part that reads as zeros is
   * certain to stay zero until it is written.
   */
  isThin?(disk: DiskSpec): Promise<boolean>;
  /** Writes the instance's name into the volume's tag. */
  tag?(disk: DiskSpec): Promise<void>;
  readonly volume_manager?: VolumeManager;
  /**
   * Present for storage that keeps accepting the writes of a failed host until that host's clients are cut
   * off one by one, as Ceph does.
   */
  readonly clients?: VolumeClients;
  readonly snapshots?: Snapshots;
  readonly adoption?: Adoption;
  /**
   * Reads and writes the version stamps of volumes. Present if the volumes can be replicas of a `mirror`
   * disk.
   */
  readonly generations?: Generations;
  /** Rejects if this host could not create the volume. It changes no volume. */
  checkNew?(disk: DiskSpec): Promise<void>;
  /**
   * Rejects if this host could not use the volume. It is for storage on which calling {@link info} could take
   * the volume away from the host that is using it.
   */
  checkUsable?(disk: DiskSpec): Promise<void>;
  /** The external storage providers on this host. */
  providers?(): Promise<readonly ProviderReport[]>;
  /**
   * Present for storage that replicates by itself, which is DRBD. The template `mirror`, which Skein
   * replicates, does not have it.
   */
  readonly replication?: Replication;
}

/**
 * The version stamp of a mirrored replica, which reveals an outdated copy
 * (docs/internals/mirror.md, "Replica generations").
 */
export interface Generation {
  /** Identifies the replica among those of all disks and nodes. */
  readonly id: string;
  readonly number: number;
}

/**
 * What has become of a volume that a process has open.
 *
 * - `in-place`: its name still leads to it.
 * - `unmounted`: it exists, but its storage is no longer where the host expects it.
 * - `displaced`: it was deleted, moved away or replaced.
 */
export type OpenFate = 'in-place' | 'unmounted' | 'displaced' | 'unknown';

export interface Generations {
  /** Resolves to null if the volume exists without a generation. It does not wait for an {@link update}. */
  read(disk: DiskSpec): Promise<Generation | 'missing' | null>;
  /**
   * Durably stores the result of `next`, which gets the current generation and may throw. After a crash,
   * {@link read} returns either the old or the new generation.
   * @param keep_ctime If true, the image's ctime must not change, because it may be the proof that the saved
   * bitmaps of a stopped guest are still valid.
   */
  update(
    disk: DiskSpec,
    next: (found: Generation | null) => Generation,
    keep_ctime: boolean,
  ): Promise<Generation>;
  /** A text that changes when the volume is written or replaced. It is cheap to get. */
  activity(disk: DiskSpec): Promise<string>;
  /**
   * Returns a function that resolves to true only if no write to the active volume has completed since this
   * call. It works even while the storage takes no writes.
   */
  watchWrites(disk: DiskSpec): Promise<() => Promise<boolean>>;
  /** @param pid The process that has the volume open, if it is known. */
  fateOf(disk: DiskSpec, pid?: number): Promise<OpenFate>;
  /**
   * Removes the generation's separate file, if there is one, because an earlier release would report it as an
   * unknown file.
   */
  hide(disk: DiskSpec): Promise<void>;
}

/** Turns an existing volume into a disk. None of these calls changes or deletes its data. */
export interface Adoption {
  /**
   * Resolves to its size in MiB. Rejects if it is missing, in use, or one of `others`, which are all disks of
   * the template.
   */
  inspect(volume: LogicalId, others: readonly DiskSpec[]): Promise<number>;
  /** Adopts the volume, so that it is found by the disk's `logical_id` afterwards. */
  take(disk: DiskSpec, volume: LogicalId): Promise<void>;
  /** Undoes {@link take}, as far as that was done. */
  giveBack(disk: DiskSpec, volume: LogicalId): Promise<void>;
}

export interface ProviderReport {
  readonly name: string;
  readonly path: string;
  readonly valid: boolean;
  /** A message that says why the provider is not valid, or '' if it is valid. */
  readonly reason: string;
  readonly parameters: readonly { readonly name: string; readonly description: string }[];
  /** True if the provider guarantees that new space reads as zeros. */
  readonly zeroed: boolean;
  /** The total and free space that the provider's `space` script reports, if it has that script. */
  readonly space?: { readonly total_mib: number; readonly free_mib: number };
  readonly space_problem?: string;
}

/** The result of one host's test of shared storage. Both texts are clauses. */
export interface StorageVerdict {
  /** Why requests of this host may hang. */
  readonly problem?: string;
  /** The storage itself reports the problem, so every host has it. */
  readonly is_general?: true;
  /** A fault that the storage tolerates. */
  readonly warning?: string;
}

export interface VolumeClients {
  /** Tests now whether a client on this host would reach all of the storage. Never rejects. */
  probe(): Promise<StorageVerdict>;
  /**
   * Durably records the clients that have the volume open on this host. None of them may write before this
   * resolves.
   */
  record(disk: DiskSpec): Promise<void>;
  /**
   * Cuts off all recorded clients for good, on every host.
   * @param confirm runs after the records were read; if it rejects, no client is touched
   */
  evict(disk: DiskSpec, confirm: () => Promise<void>): Promise<void>;
}

/** A disk, and the specification of the volume for one of its snapshots. */
export interface SnapshotPair {
  readonly disk: DiskSpec;
  readonly snapshot: DiskSpec;
}

/**
 * The storage's own snapshots. Unless {@link in_disk} is present, a snapshot is read and removed like any
 * other volume.
 */
export interface Snapshots {
  /** Whether {@link create} works for this disk. If not, the caller copies the disk. */
  isPossible(pair: SnapshotPair): Promise<boolean>;
  /**
   * Takes the snapshot atomically and quickly, because the guest may be paused. The snapshot must not exist
   * yet.
   */
  create(pair: SnapshotPair): Promise<void>;
  /** Makes the snapshot durable and gives it its name, after the guest has continued. */
  finish?(pair: SnapshotPair): Promise<void>;
  /** For storage whose snapshots are part of the disk's volume. */
  readonly in_disk?: {
    info(pair: SnapshotPair): Promise<VolumeInfo>;
    /** Returns how to open the snapshot, for reading only. */
    access(pair: SnapshotPair): DiskAccess;
    remove(pair: SnapshotPair): Promise<void>;
  };
}

/**
 * Controls a process that writes disks, so that its writes can be stopped before another host takes the disks
 * over.
 */
export interface WriteFence {
  /**
   * Registers the process, so that it is killed when this host may no longer write. The process writes
   * nothing until this resolves.
   */
  readonly admit: (pid: number) => Promise<void>;
  /** Aborting this signal kills the process. */
  readonly signal: AbortSignal;
}

/** The path or URI, as QEMU and OS scripts take it. */
export function accessPath(access: DiskAccess): string {
  return access.kind === 'uri' ? access.uri : access.path;
}

/** A quota that leaves a directory less free space than its file system has. */
export interface DirectoryQuota {
  /** Directories of one file system with the same value are under the same quota. */
  readonly id: string;
  /** The free space of the file system, which the directory shares with all others on it. */
  readonly file_system_free_mib: number;
}
