/** The driver interface for hypervisors: a small required part, and features that a hypervisor may lack. */

import type { DiskLimits } from '../../config/disks/disk-limits.ts';
import type { DiskRole } from '../../config/hypervisors/kvm-firmware.ts';
import type { Address, Observation, Place } from '../../config/instances/machine/schemas.ts';
import type { CpuSupport } from '../../config/model.ts';
import type { PassedDevice } from '../devices/types.ts';
import type { SeedContents } from '../image/types.ts';
import type { MirrorJob } from '../mirror/types.ts';
import type { AttachedNic } from '../network/filter/types.ts';
import type { NicSpec } from '../network/types.ts';
import type { Capabilities } from '../types.ts';
import type { DiskCapture } from './capture-types.ts';
import type { SecureBootDriver } from './secure-boot-types.ts';
import type { StorageHang } from './storage-hangs.ts';
import type { GuestCounters } from './usage-types.ts';

export type { DiskLimits };

export interface GuestDisk {
  readonly path: string;
  readonly mode: 'rw' | 'ro';
  readonly uuid: string;
  /**
   * Set if the disk is mirrored to a replica on another node. Writes then also go to the disk gate, the local
   * process that forwards them to that replica. The gate has an NBD export on a Unix socket, named by the
   * disk's uuid. A write is acknowledged when both copies have it, or when the export returns an error.
   */
  readonly mirror?: GuestMirror;
  /** True if the disk is opened first and gets its `mirror` later, as on the target of a migration. */
  readonly awaits_mirror?: true;
  /**
   * If true, an I/O error pauses the guest instead of being reported to it. This cannot change while the
   * process runs.
   */
  readonly pauses_on_error?: true;
  /**
   * True if other hosts can access the disk. Writes must then bypass this host's page cache, where they could
   * linger and land after the writes of a host that has taken the guest over.
   */
  readonly shared?: boolean;
  /**
   * True if the storage itself replicates the disk. Once another host has taken the guest over, its replica
   * accepts no more writes from this process.
   */
  readonly replicated?: true;
  /** Its place on the guest's bus, chosen by the hypervisor. Undefined if it has no fixed place. */
  readonly slot?: number;
  /** Where the record of the machine has the disk. Undefined below feature level 7. */
  readonly place?: Place;
  /** The serial number in that record. Without one, it is the beginning of the disk's UUID. */
  readonly serial?: string;
  readonly limits?: DiskLimits;
  /**
   * Set by the hypervisor if the hardware profile bypasses this host's page cache for the volume. With
   * `native`, it also uses Linux AIO.
   */
  readonly access?: 'direct' | 'native';
  /** Set by the hypervisor if a quota may apply to the volume. It then overrides `disk_aio`. */
  readonly needs_threads?: true;
  /**
   * Set for a disk that holds UEFI variables or TPM state. The guest does not see it as a disk, so it has no
   * place on a bus.
   */
  readonly role?: DiskRole;
  /** Set by the hypervisor if the disk has moved to another volume since the guest booted. */
  readonly moved?: { readonly times: number; readonly first_uuid: string };
}

export interface GuestMirror {
  readonly socket: string;
  /**
   * The path of the disk gate's socket to which the guest's flushes are sent. Without it, the secondary
   * replica syncs every write.
   */
  readonly flush_socket?: string;
  /**
   * True if this host's gate is of release 0.2.0, which has no fast path for a guest that announces flushes.
   */
  readonly has_old_gate?: true;
  /** True if the disk gates replicate discards. */
  readonly may_discard?: true;
  readonly size_bytes: number;
  /**
   * The disk's epoch when the guest was started. The epoch is a counter in the cluster's configuration that
   * rises whenever a replica of the disk stops counting as in sync.
   */
  readonly epoch: number;
  /**
   * True if the secondary replica is already identical to the local replica, so that only new writes need to
   * be copied.
   */
  readonly even?: boolean;
}

/** Memory that was added to a running guest. */
export interface MemoryModule {
  readonly slot: number;
  readonly size_mib: number;
  /** The module's address in the guest's physical memory. */
  readonly address: number;
}

/** Everything needed to start a guest, with inherited parameters filled in. */
export interface GuestSpec {
  readonly uuid: string;
  readonly name: string;
  readonly epoch: number;
  readonly memory_mib: number;
  /** True if the guest has a balloon device, through which it can be asked to return memory while it runs. */
  readonly balloon?: true;
  /** The hotplugged memory modules, set by the hypervisor. `memory_mib` includes them. */
  readonly memory_modules?: readonly MemoryModule[];
  /** Set by the hypervisor once SCSI disks were hotplugged: the SCSI ID of the first CD-ROM. */
  readonly first_cdrom_id?: number;
  /** The number of I/O threads on this host, set by the hypervisor. */
  readonly io_threads?: number;
  /**
   * The balloon's target, or undefined if none was ever set. If a guest is started with a target, it is
   * applied before the guest runs.
   */
  readonly balloon_setting?: BalloonSetting;
  readonly vcpus: number;
  readonly hvparams: Readonly<Record<string, string | number | boolean | null>>;
  readonly disks: readonly GuestDisk[];
  readonly nics: readonly NicSpec[];
  /** The devices of this host that it has. The list is never empty. */
  readonly devices?: readonly PassedDevice[];
  readonly tags: readonly string[];
  readonly protected: boolean;
  /** The guest gets whole cores or NUMA nodes to itself. Undefined if it shares them. */
  readonly exclusive?: 'cpu' | 'numa';
  /**
   * True if all of the guest's memory is allocated at the start. With `exclusive`, it comes from the NUMA
   * nodes of the guest's cores.
   */
  readonly exclusive_memory?: true;
  /** The cluster's UID pool, for `security_model=pool`. */
  readonly uid_pool?: readonly (readonly [first: number, last: number])[];
  /**
   * The CPU models that the nodes of the guest's node group support, to resolve `cpu_type=common`. A running
   * guest has a real model instead.
   */
  readonly group_cpus?: readonly CpuSupport[];
  /** The VM generation ID, which the guest sees if it has the device. A migration must keep it. */
  readonly generation_id?: string;
  /** The UUID in the record of the machine. Undefined if the guest was started without a record. */
  readonly system_uuid?: string;
  /** Where that record has the controllers of the disks. */
  readonly controllers?: readonly Address[];
  readonly helper?: Helper;
  /**
   * The contents of the cloud-init volume. They are included only when the specification is sent to the
   * target of a live migration.
   */
  readonly seed_contents?: SeedContents;
  /**
   * The CD-ROM images that Skein has provided. `iso` is the name of a catalog image in the first drive,
   * `seed` marks the cloud-init volume, and `ejected` means that the first drive is empty.
   */
  readonly media?: {
    readonly iso?: string;
    readonly seed?: true;
    readonly ejected?: true;
    /**
     * Like `iso` and `ejected`, for the second drive. That drive holds either an ISO or the cloud-init
     * volume.
     */
    readonly iso2?: string;
    readonly ejected2?: true;
  };
}

/** An image that an instance boots once, instead of its own operating system. */
export interface Helper {
  /**
   * Identifies this boot of the helper image, so that {@link HypervisorDriver.endHelper} stops no other guest
   * of the instance.
   */
  readonly id: string;
  /** A raw disk image, which is never written. */
  readonly image: string;
}

export interface DeviceAddresses {
  /** Resolves with the running guest and its devices, or with null if it has booted a helper image. */
  observe(
    name: string,
  ): Promise<({ guest: GuestSpec } & Pick<Observation, 'devices' | 'controllers'>) | null>;
  /** Resolves with the addresses that a start would give, as far as they can be known. */
  predict(guest: GuestSpec): Promise<Observation['devices']>;
}

export interface Accelerator {
  /** `tcg` is QEMU's emulation of the processor. */
  readonly accel: 'kvm' | 'tcg';
  /** Why this accelerator was chosen. */
  readonly reason: string;
}

export interface HostAccelerator extends Accelerator {
  /** True if emulated guests are not reported as a fault on this host, as in a test cluster. */
  readonly emulation_allowed: boolean;
}

/**
 * The accelerator and CPU features that a running guest depends on. The target of a migration must provide
 * them too.
 */
export interface GuestPlatform {
  readonly accel: 'kvm' | 'tcg';
  readonly cpu_vendor: string;
  readonly cpu_flags: readonly string[];
  /** The width of physical addresses that the guest's CPU reports. Older agents do not send it. */
  readonly address_bits?: number;
}

/**
 * The memory and CPUs available to guests. They differ from what the host's Linux sees if that Linux is
 * itself a guest, as under Xen.
 */
export interface HostResources {
  readonly total_memory_mib: number;
  /** Includes memory that can be reclaimed. */
  readonly free_memory_mib: number;
  readonly cpus: number;
  /** The layout of the host's CPUs, or undefined if it is unknown. */
  readonly topology?: {
    readonly threads_per_core: number;
    readonly numa_nodes: number;
    readonly sockets: number;
  };
  /** The CPUs and memory of each NUMA node. Undefined if the host has only one NUMA node. */
  readonly numa?: readonly NumaResources[];
  /** The mount points of huge pages. It is set only together with `numa`. */
  readonly hugetlbfs?: readonly string[];
  /** The free huge pages of each size. Undefined if no huge pages are mounted. */
  readonly huge_pages?: readonly HugePages[];
}

/** The huge pages of one size, and where they are mounted. */
export interface HugePages {
  readonly paths: readonly string[];
  readonly free_mib: number;
}

export interface NumaResources {
  readonly id: number;
  readonly cpus: number;
  readonly total_mib: number;
  /** Includes memory that can be reclaimed, but no huge pages. */
  readonly free_mib: number;
  /** The free memory in huge pages of all sizes. */
  readonly free_huge_mib: number;
}

/** The host resources that a running guest has exclusively. */
export interface Assignment {
  /** A list such as `2-3,10-11`. */
  readonly cpus: string;
  readonly numa_nodes: readonly number[];
  /**
   * The kind of pages that the guest holds on those NUMA nodes. Undefined if its memory is not bound to them.
   */
  readonly memory?: 'normal' | 'huge';
}

export type GuestCrash = 'panic' | 'watchdog' | 'internal-error';

/**
 * The reason why a guest that still exists is not running, or might not be. src/ops/guest-halts.ts describes
 * each reason.
 */
export type GuestHalt =
  | 'monitor'
  | 'debugger'
  | 'signal'
  | 'sleep'
  | 'freeze'
  | 'start'
  | 'disk'
  | 'skein'
  | 'migration'
  | 'state-transfer'
  | 'no-answer'
  | 'deadlock'
  | 'unknown';

export interface GuestInfo {
  readonly name: string;
  readonly uuid: string;
  readonly epoch: number;
  /**
   * `killed` applies only to guests on mirrors or Ceph. Such a guest can never run again, but its process
   * cannot exit and may still write to its disks.
   */
  readonly state: 'running' | 'paused' | 'starting' | 'shutdown' | 'killed';
  /** Set if the guest has crashed. Its `state` is then `shutdown`, although it has not powered off. */
  readonly crash?: GuestCrash;
  /**
   * Why the guest is not running. For `signal` and `no-answer`, `state` stays the last known state, because
   * fencing would take `paused` as proof that the guest cannot write.
   */
  readonly halt?: GuestHalt;
  /** True if the guest is `killed` and its network interfaces have been removed. */
  readonly is_isolated?: true;
  /** Set if a request to one of the guest's disks makes no progress. A secondary replica does not count. */
  readonly storage_hang?: StorageHang;
  /**
   * True if the guest's process is blocked. It may have stopped in the middle of a request to the secondary,
   * so a stalled request does not prove that the secondary is at fault.
   */
  readonly is_blocked?: true;
  /**
   * True if the hypervisor has not reported `state` since the agent started or the guest was thawed, so that
   * it may be wrong.
   */
  readonly is_state_assumed?: true;
  /** The memory that the guest has now, without what it has returned through its balloon. */
  readonly memory_mib: number;
  readonly vcpus: number;
  readonly pid: number;
  readonly accel?: Accelerator['accel'];
  /** The devices of this host that it has. The list is never empty. */
  readonly devices?: readonly PassedDevice[];
  /** The TCP port on which VNC or SPICE listens. */
  readonly screen_port?: number;
  /** The CPUs and NUMA nodes that the guest has to itself. Undefined if it shares its CPUs. */
  readonly assignment?: Assignment;
  /**
   * The indexes of disks that ran out of space. The guest is paused until
   * {@link HypervisorDriver.retryWrites} succeeds.
   */
  readonly full_disks?: readonly number[];
  /**
   * The uuids of the mirrored disks whose replicas on this host have failed ({@link MirrorJob.own_failed}).
   */
  readonly failed_disks?: readonly string[];
  /** The local replica of its UEFI variables or its TPM has failed a write. The guest keeps running. */
  readonly state_disk_failed?: true;
  /**
   * The UUIDs of the disks whose errors have paused the guest. Only {@link GuestMirroring.retry} resumes it.
   */
  readonly paused_by_disks?: readonly string[];
  /**
   * Set if the guest uses only its secondary replicas, after {@link GuestMirroring.switchTo}. It is the node
   * that has them.
   */
  readonly switched_to?: string;
  /** True if the keeper, the host's supervisor process, has frozen the guest because it was asked to. */
  readonly held?: boolean;
}

export interface SpiceEndpoint {
  /** The address on which SPICE listens, or '' if it listens on all addresses of its host. */
  readonly host: string;
  readonly port: number;
  /** The CA certificate in PEM if the port uses TLS; otherwise null. */
  readonly ca: string | null;
}

export interface ConsoleInfo {
  /** `unix`: a byte stream on a Unix socket of this host. `starting`: not known yet; ask again. */
  readonly kind: 'unix' | 'none' | 'starting';
  readonly path: string;
  readonly message: string;
}

/** The address at which the target of a migration listens for the guest's state. */
export interface MigrationEndpoint {
  readonly host: string;
  readonly port: number;
  /** The port that receives the disks, or null if both hosts can access the disks. */
  readonly disks_port: number | null;
  /**
   * The UUIDs of the target's thin volumes that are known to read as zeros. Only the target's first answer
   * includes them.
   */
  readonly blank_disks?: readonly string[];
  /** True if the target expects the memory over several connections. */
  readonly multifd?: boolean;
  /** Authenticates and encrypts the connection. It is never logged or stored in the configuration. */
  readonly key: string;
}

export interface MigrationLimits {
  /** 0 means no limit. */
  readonly bandwidth_mib_s: number;
  /** How long the guest may be paused at the end. */
  readonly downtime_ms: number;
  /** If false, the guest is paused from the beginning. */
  readonly live: boolean;
  /** The hypervisor's own names of optional techniques, from `migration_caps`. */
  readonly capabilities: readonly string[];
}

export interface MigrationProgress {
  readonly what: 'disks' | 'memory';
  readonly sent_bytes: number;
  /** The bytes that are still to be sent, or to be sent again. */
  readonly left_bytes: number;
}

export interface MigrationResult {
  readonly total_ms: number;
  /** The downtime: how long the guest was paused for the migration. */
  readonly stood_ms: number;
  readonly sent_bytes: number;
  /**
   * True if the migration has switched to post-copy. Some memory is then still only on this host, and the
   * migration cannot be undone once the target has resumed. See {@link Postcopy}.
   */
  readonly postcopy?: true;
}

/** A planned change to the devices of a running guest. */
export interface PlugChange {
  /** Whether any device of that kind is added or removed. */
  readonly disks: boolean;
  readonly nics: boolean;
  /** The net number of added devices. */
  readonly more: number;
  /**
   * True if the cluster is below feature level 3, so that the guest must remain able to migrate to hosts with
   * an older release.
   */
  readonly older_hosts?: boolean;
}

/** Moves running guests between hosts. */
export interface Migration {
  /**
   * Starts a paused process as the target of a migration. It waits for the state of the guest on another
   * host.
   * @param with_disks Whether the disk contents are sent too. The disks must exist and be empty.
   * @param port The first of 64 ports to try, followed by 64 more for the disks. 0 means any port.
   * @param postcopy Whether the guest may have to resume here before all memory has arrived.
   * @param blank_disks The UUIDs of thin volumes that were just created, so that no zeros need to be written
   * to them.
   * @returns why post-copy is impossible, or null if it is possible or was not requested
   */
  receive(
    guest: GuestSpec,
    with_disks: boolean,
    host: string,
    port: number,
    postcopy?: boolean,
    blank_disks?: readonly string[],
  ): Promise<string | null>;
  /** Returns where the target process that {@link receive} started is listening. */
  endpoint(name: string): Promise<MigrationEndpoint>;
  /**
   * Sends a guest's state, or continues an attempt to the same endpoint. When it resolves, the guest is
   * paused with its writes flushed, and only {@link HypervisorDriver.resume} can resume it. When it rejects,
   * which it also does once `signal` is aborted, the guest may be running or paused; {@link abort} tells
   * which.
   */
  send(
    name: string,
    endpoint: MigrationEndpoint,
    limits: MigrationLimits,
    onProgress: (progress: MigrationProgress) => void,
    signal: AbortSignal,
  ): Promise<MigrationResult>;
  /**
   * Stops sending and reports the guest's state. It does not resume a paused guest. `lost` means that the
   * guest can never resume, because a post-copy that has begun cannot be ended.
   */
  abort(name: string): Promise<'running' | 'paused' | 'lost'>;
  /**
   * Waits until the target process has loaded the state that was sent, and resolves with the reason if it has
   * exited instead. The result is null if it has loaded the state, or is still loading it after `timeout_ms`.
   */
  loadProblem?(name: string, timeout_ms: number): Promise<string | null>;
  /**
   * Resolves when the target process has all of the guest's state. The guest is still paused then.
   * @param mirrors The mirror of each mirrored disk, by disk UUID. Their disk gate must be answering.
   */
  arrive(name: string, timeout_ms: number, mirrors: ReadonlyMap<string, GuestMirror>): Promise<void>;
}

/** Finishes a migration after the guest has resumed on the target. */
export interface Postcopy {
  /**
   * Sends the remaining memory, requested pages first. Rejects when it gives up or `signal` is aborted.
   * @param listen Makes the target listen again after a lost connection, and resolves with the port.
   */
  sendRest(
    name: string,
    listen: () => Promise<number>,
    onProgress: (progress: MigrationProgress) => void,
    signal: AbortSignal,
  ): Promise<void>;
  /** Makes a target that has lost its connection listen again, and resolves with the port. */
  listenAgain(name: string): Promise<number>;
  /**
   * Whether a guest has all of its memory after sending has ended; false if that is still uncertain after
   * `timeout_ms`.
   */
  isWhole(name: string, timeout_ms: number): Promise<boolean>;
}

/** Adds and removes the disks and NICs of running guests. */
export interface Hotplug {
  /** Why the change cannot be made while the guest runs; null if it can. */
  problem(name: string, change: PlugChange): Promise<string | null>;
  /**
   * Adds the devices whose uuids the guest lacks, and reconnects the NICs that it already has. After a
   * failure the guest may have some of the new devices.
   */
  plug(name: string, devices: Pick<GuestSpec, 'disks' | 'nics'>, opened?: DisksOpened): Promise<void>;
  /**
   * Removes devices, which the guest has to release. Resolves when they are closed. Rejects on a timeout or
   * once `signal` is aborted; {@link plug} then restores those that were released.
   */
  unplug(name: string, uuids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Takes the links of NICs down until the next {@link plug}. */
  disconnect(name: string, nics: readonly string[]): Promise<void>;
}

/** The vCPUs or MiB that a guest has after a change. */
export interface Resized {
  readonly now: number;
  /** Why the result differs from the request, if it does. */
  readonly problem?: string;
}

/**
 * Checks whether a guest may get `more` additional vCPUs or MiB. Resolves with the reason if it may not, and
 * with null if it may.
 */
export type MayAdd = (more: number) => Promise<string | null>;

/** Sets the total vCPUs and memory of running guests, up to the maximum that they were started with. */
export interface Resize {
  vcpus(name: string, vcpus: number, mayAdd: MayAdd, signal: AbortSignal): Promise<Resized>;
  memory(name: string, memory_mib: number, mayAdd: MayAdd): Promise<Resized>;
}

/**
 * A callback that runs when the hypervisor has opened the disks, before the guest can write to them. If it
 * rejects, the guest never gets the disks.
 */
export type DisksOpened = ((disk_uuid?: string) => Promise<void>) | undefined;

export interface StartOptions {
  /** The guest is created without starting its CPUs. */
  readonly paused: boolean;
  /** The paused guest is reported as `starting`, so that repair starts it if its job cannot. */
  readonly trial?: boolean;
  /** The call fails unless the guest's process already exists. */
  readonly here?: boolean;
  readonly opened?: DisksOpened;
}

export interface BalloonSetting {
  /** The guest's maximum memory minus the memory that the balloon is set to leave it. */
  readonly withheld_mib: number;
  /** True if an administrator chose this size, so that automatic ballooning leaves it alone. */
  readonly manual?: true;
}

export interface BalloonReading {
  readonly most_mib: number;
  readonly setting?: BalloonSetting;
  /** The host memory that the guest occupies now. The host measures it, so the guest cannot falsify it. */
  readonly resident_mib: number;
  /**
   * The age of the last report from the guest's balloon driver, and the memory that the guest says is
   * available. Undefined if there is no report.
   */
  readonly report?: { readonly age_ms: number; readonly available_mib?: number };
}

/**
 * The calls for automatic ballooning. A balloon setting must survive a restart of the agent, and must be part
 * of what {@link HypervisorDriver.describe} returns.
 */
export interface AutomaticBalloon {
  /**
   * Called every few seconds for every guest, also for one without a balloon. It must not wait for a busy
   * guest.
   */
  inspect(name: string): Promise<BalloonReading>;
  /**
   * Sets the memory that the guest should have, without marking that size as an administrator's choice. It
   * does not wait for the guest.
   */
  ask(name: string, memory_mib: number): Promise<void>;
}

export interface Balloon {
  /**
   * If it is missing, guests are always accounted with their maximum memory. If it is present, a
   * {@link resize} below the maximum sets a manual target.
   */
  readonly automatic?: AutomaticBalloon;
  /**
   * Asks a guest to use this much memory, waits briefly, and resolves with what it has. It may comply later,
   * or never.
   */
  resize(name: string, memory_mib: number): Promise<number>;
}

/** Copies a guest's writes to the secondary replicas of its disks. */
export interface GuestMirroring {
  /**
   * Returns one job for each mirrored disk, in order. The list is empty if the guest is not running.
   * @param drain If true, the guest's new requests are held back until those in flight are complete, and the
   * jobs are reported as of that moment.
   */
  jobs(name: string, drain?: boolean): Promise<readonly MirrorJob[]>;
  /**
   * Copies the differences to a replica that accepts writes again. If that has begun, only the rate changes.
   * @param bytes_per_s 0 means no limit
   */
  resume(name: string, disk: string, bytes_per_s: number): Promise<void>;
  /** Changes only the rate, and leaves a stopped job stopped. */
  limit?(name: string, disk: string, bytes_per_s: number): Promise<void>;
  /**
   * Probes which mirror features the hypervisor supports with these parameters, and caches the answer.
   * `discards` says whether discards can reach the replicas, and is null if that is unknown.
   */
  probe?(hvparams: GuestSpec['hvparams']): Promise<{ readonly discards: boolean | null }>;
  /**
   * Prepares a full resync, because the replica was replaced or the disk has grown. The guest learns the new
   * size. The disk gate must return errors meanwhile.
   */
  renew(name: string, disk: string, epoch: number, size_bytes: number): Promise<void>;
  /**
   * Makes a guest that a disk error has paused use only its secondary replicas, which are on `node`. All
   * mirror jobs must be in sync. It is safe to repeat, and the guest stays paused.
   */
  switchTo(name: string, node: string): Promise<void>;
  /** Resumes a guest that a disk error has paused, and repeats its requests. Does nothing after a `pause`. */
  retry(name: string): Promise<void>;
  /**
   * Pauses the guest briefly, gives it the disk's new size, and replaces the job with one that copies only
   * new writes. Both replicas must have zeros in the new space. It does nothing if the job has anything left
   * to copy. After a failure the disk may have no job, so the secondary must not be recorded as in sync
   * meanwhile.
   */
  grow(name: string, disk: string, size_bytes: number): Promise<void>;
}

export interface DiskMoveProgress {
  readonly done_bytes: number;
  readonly total_bytes: number;
  /** True if everything is copied, so that {@link DiskMoves.join} can be called. */
  readonly ready: boolean;
}

/**
 * Moves disks of a running guest to other volumes on the same host. If a disk is mirrored, the secondary
 * replica of its new disk is filled too.
 */
export interface DiskMoves {
  /**
   * Why the disks cannot move while the guest runs; null if they can.
   * @param disks The UUIDs of all configured disks.
   * @param moving Those that move. By default all do.
   */
  problem(name: string, disks: readonly string[], moving?: readonly string[]): Promise<string | null>;
  /**
   * Starts copying.
   * @param volumes The new disks, by the UUID of the old ones.
   * @param rates Limits in bytes per second, by the UUID of the new disks. 0 means no limit.
   */
  begin(
    name: string,
    volumes: ReadonlyMap<string, GuestDisk>,
    rates?: ReadonlyMap<string, number>,
  ): Promise<void>;
  /** Rejects if a copy has failed. */
  progress(name: string): Promise<DiskMoveProgress>;
  /**
   * Makes the guest's process open the new volumes without writing to them, if another process has made the
   * copy. {@link join} includes this.
   */
  open?(name: string): Promise<void>;
  /**
   * Makes the guest write to both the old and the new volumes, and pauses it briefly for that. When it
   * resolves, the new volumes durably have all data, and until {@link settle} a write or flush succeeds only
   * if it succeeds on both volumes.
   */
  join(name: string): Promise<void>;
  /**
   * Leaves the guest on its old or its new volumes, and closes the others.
   * @param volumes The UUIDs of the new disks.
   * @returns false, with nothing changed, unless the guest is running and is moving to these volumes
   */
  settle(name: string, volumes: readonly string[], keep: 'old' | 'new'): Promise<boolean>;
}

/** `frozen` is true only if the guest confirmed that it was frozen for the whole of the action. */
export type FreezeResult<T> =
  | { readonly value: T; readonly frozen: true }
  | { readonly value: T; readonly frozen: false; readonly reason: string };

/**
 * Makes a guest flush its file systems and hold further writes, so that a snapshot of its disks is
 * consistent.
 */
export interface FileSystemFreeze {
  /**
   * Freezes the guest, runs `act`, and thaws the guest, also if `act` rejects. A thaw that fails is retried,
   * and so is one that a crash has prevented. If the guest cannot be frozen, `act` runs all the same and is
   * told so.
   * @param limit_ms from the call until the guest is thawed, even if `act` is still running; at most 10
   * minutes
   * @param act `thawing` is aborted when the freeze ends early: at the limit, or for a shutdown or a
   * migration
   * @throws DriverError `not-found` unless the guest is running
   */
  whileFrozen<T>(
    name: string,
    limit_ms: number,
    act: (frozen: boolean, thawing: AbortSignal) => Promise<T>,
  ): Promise<FreezeResult<T>>;
}

/** Details of a running guest that queries request from its node, in addition to {@link GuestInfo}. */
export interface GuestDetails {
  readonly uuid: string;
  /** The CPU model that it was started with. */
  readonly cpu_type: string;
  /**
   * The IP addresses that the guest agent reports. They are well-formed, but not verified. Null if no guest
   * agent answers.
   */
  readonly addresses: readonly string[] | null;
  /** Absent if cloud-init has printed nothing on this host. */
  readonly boot?: BootReport;
  /** Releases up to 0.2.0 do not send it. */
  readonly hardware?: RunningHardware;
}

/** What a running guest has of the hardware that a profile can choose. */
export interface RunningHardware {
  readonly profile: string;
  readonly machine: string;
  /** The names of the boolean hypervisor parameters that are in effect. */
  readonly features: readonly string[];
  readonly nic_queues: number;
  readonly io_threads: number;
  readonly disks: readonly {
    readonly uuid: string;
    readonly direct: boolean;
    readonly aio: string;
    readonly discard: boolean;
  }[];
  /** Says which parameter is ignored on this host, and why. */
  readonly warning: string | null;
}

/** What cloud-init has printed on a guest's serial console during its last boot. It is not verified. */
export interface BootReport {
  readonly addresses: readonly string[];
  /** Whether cloud-init has finished, or the guest shows its login prompt. */
  readonly finished: boolean;
}

/**
 * The optional features of a driver. Callers access them through features.ts, which throws the error for a
 * missing feature.
 */
export interface HypervisorFeatures {
  readonly migration: Migration;
  readonly postcopy: Postcopy;
  readonly hotplug: Hotplug;
  readonly resize: Resize;
  readonly balloon: Balloon;
  readonly mirror: GuestMirroring;
  readonly diskMoves: DiskMoves;
  readonly freeze: FileSystemFreeze;
  readonly capture: DiskCapture;
}

/** A guest whose process is gone, and which may still hold something on this host. */
export type GuestRemains = Pick<GuestSpec, 'name' | 'uuid'>;

export interface Remains {
  /**
   * Lists the guests that have ended, by a stop or a kill, and for which {@link HypervisorDriver.cleanup} has
   * not been called yet.
   */
  list(): Promise<readonly GuestRemains[]>;
  /**
   * Takes the NICs down and removes the sockets, but keeps the logs. Does nothing if the guest runs again.
   */
  disconnect(name: string): Promise<void>;
}

export interface HypervisorDriver extends Partial<HypervisorFeatures> {
  readonly name: string;
  capabilities(): Promise<Capabilities>;
  /**
   * Returns the host's memory and CPUs. It is called for every heartbeat that the node sends to the leader,
   * so it must be fast.
   */
  resources(): Promise<HostResources>;
  /** @throws DriverError `invalid`, naming the parameter, the value and what was expected */
  validate(hvparams: GuestSpec['hvparams']): void;
  /**
   * Starts a guest. It refuses if a guest of that name is running with another UUID or epoch (the counter
   * that rises when an instance changes its owner).
   */
  start(guest: GuestSpec, options: StartOptions): Promise<void>;
  /**
   * Asks the guest to power off, and kills it after `timeout_ms`, or at once if that is 0. Resolves when its
   * process has provably ended and its NICs are down.
   * @param pause_first Whether a guest with mirrored disks is paused before it is killed, which may take
   * seconds. The default is true unless the timeout is 0.
   * @param stop_token If given, the guest's dirty bitmaps are kept on any kind of storage. A backup that
   * later presents the same token may use them to find the changed blocks.
   * @param max_epoch With a timeout of 0, the driver may spare a guest of a later epoch. A blocked process
   * can take so long to exit that its successor has started before this call notices.
   * @returns the final state of its mirrored disks if it could be paused first, and otherwise only the disks
   * known to have failed
   */
  stop(
    name: string,
    timeout_ms: number,
    pause_first?: boolean,
    stop_token?: string,
    max_epoch?: number,
  ): Promise<readonly MirrorJob[]>;
  /** A hard reset that keeps the process. @param key ASCII; a repeated call with the last key does nothing */
  reset(name: string, key: string): Promise<void>;
  /**
   * Stops the CPUs and drains I/O, and resolves only when the hypervisor has confirmed that.
   * @returns false if the guest may still write. That is so at the end of a migration, where QEMU resumes the
   * guest after a failure, and with a TPM, which finishes its current command.
   */
  pause(name: string, timeout_ms: number): Promise<boolean>;
  /**
   * Runs `act` while the guest is paused and its writes are flushed. The guest continues after `limit_ms` at
   * the latest. Rejects unless it was paused all the time. If the agent dies meanwhile, the next agent
   * resumes the guest once the node has a lease, which is the leader's permission to run guests.
   */
  whilePaused?(name: string, limit_ms: number, act: () => Promise<void>): Promise<void>;
  /**
   * @param onWarning Receives a warning for anything that could not be set up for a migrated guest. By
   * default, warnings go to the agent's log.
   */
  resume(name: string, onWarning?: (text: string) => void): Promise<void>;
  /** Every guest of this driver that really exists on this host. */
  list(): Promise<readonly GuestInfo[]>;
  /**
   * What a guest is running with, including this host's defaults, so that another host can start an identical
   * one.
   */
  describe(name: string): Promise<GuestSpec>;
  /** Gives a running guest a USB device that was unplugged from the host and has come back. */
  reattachUsb?(name: string, device: PassedDevice): Promise<void>;
  console(name: string): ConsoleInfo;
  /** Removes the sockets, logs and taps of a guest that is gone. */
  cleanup(name: string): Promise<void>;

  // Finds and cleans up what ended guests have left on this host. This member and all that follow are
  // optional. A driver omits those that do not apply to it.

  readonly remains?: Remains;
  /**
   * The contents of a new UEFI variable store.
   * @param onMissing Gets the reason if a store for Secure Boot has to do without the certificates of 2023.
   */
  variableTemplate?(
    role: DiskRole,
    hvparams: GuestSpec['hvparams'],
    onMissing?: (error: Error) => void,
  ): Promise<Uint8Array>;
  readonly secure_boot?: SecureBootDriver;
  /** Rejects if this host lacks a file that the parameters name. */
  checkPaths?(hvparams: GuestSpec['hvparams']): Promise<void>;
  /**
   * Rejects if this host lacks a CPU, a device, an address or a memory directory that the parameters name.
   */
  checkHardware?(hvparams: GuestSpec['hvparams']): Promise<void>;
  /**
   * Rejects if this host cannot provide the machine type, accelerator or CPU that the parameters ask for.
   * @param running for a guest that is to migrate here, the result of {@link platformOf} on its host
   */
  checkPlatform?(hvparams: GuestSpec['hvparams'], running?: GuestPlatform): Promise<void>;
  platformOf?(name: string): Promise<GuestPlatform>;
  /**
   * Returns the accelerator for new guests, as last determined by {@link capabilities} or by a start. It is
   * undefined before that.
   */
  accelerator?(): HostAccelerator | undefined;
  /**
   * Returns the supported CPU models for each accelerator that works, starting with the accelerator for new
   * guests. It is undefined until {@link accelerator} is known.
   */
  readonly cpuSupport?: () => Promise<readonly CpuSupport[] | undefined>;
  /**
   * Rejects if the hypervisor would refuse the guest. It runs nothing, and resolves with what it could not
   * check.
   */
  dryStart?(guest: GuestSpec): Promise<readonly string[]>;
  /** Finds out where a guest sees its devices, for the record of its machine. */
  readonly addresses?: DeviceAddresses;
  /**
   * Returns whether a killed process of this guest still exists, because it waits for its storage, although
   * the keeper that started it has since been replaced.
   */
  hasOrphan?(name: string): Promise<boolean>;
  /**
   * Makes a guest with `full_disks` retry its writes. Does nothing for other guests, or after a
   * {@link pause}.
   */
  retryWrites?(name: string): Promise<void>;
  /**
   * Resumes a halted guest, unless fencing, a migration or a disk has halted it. Resolves with whether it was
   * resumed.
   * @param isAllowed Called immediately before the guest is resumed. If it returns false, the guest stays
   * halted.
   */
  endHalt?(name: string, isAllowed: () => boolean): Promise<boolean>;
  /** Tells a running guest that a disk has grown. Not for mirrored disks. */
  growDisk?(name: string, disk: string, size_bytes: number): Promise<void>;
  /** Replaces the I/O limits of a running guest's disks, by uuid. Other disks keep theirs. */
  limitDisks?(name: string, limits: ReadonlyMap<string, DiskLimits | undefined>): Promise<void>;
  /** Replaces the rate limits of a running guest's NICs, by uuid. Other NICs keep theirs. */
  limitNics?(name: string, rates: ReadonlyMap<string, NicSpec['rates']>): Promise<void>;
  /**
   * Returns the NICs of all guests of this driver. A driver whose NICs cannot be filtered omits this method.
   */
  attachedNics?(): Promise<readonly AttachedNic[]>;
  /**
   * Empties the first CD-ROM drive of a running guest, and the second if it holds an ISO from the image
   * catalog.
   */
  eject?(name: string): Promise<void>;
  /** A VNC server without a password, for the agent to relay. */
  screen?(name: string): ConsoleInfo;
  /** Returns null if the guest has no SPICE server. */
  spice?(name: string): Promise<SpiceEndpoint | null>;
  /** The end of a guest's serial console output on this host, also after it has stopped. */
  consoleLog?(name: string, most_bytes: number): Promise<Uint8Array>;
  /** The end of the serial console output of the guest's last process on this host that has ended. */
  lastWords?(name: string): Promise<Uint8Array>;
  /** Returns the details of all guests, without waiting for any guest to answer. */
  details?(): Promise<readonly GuestDetails[]>;
  /** The counters of all guests. It must never delay another call, such as a pause. */
  readonly usage?: () => Promise<readonly GuestCounters[]>;
  /** The names of the guests whose hypervisor process may acknowledge a durable write without syncing it. */
  skippingSyncs?(): Promise<readonly string[]>;
  /** Whether a guest was started `paused` and has not run since. */
  isStartedPaused?(name: string): Promise<boolean>;
  /** Whether an administrator has paused the guest through its monitor, or has started it paused. */
  isPausedByAdministrator?(name: string): Promise<boolean>;
  /** Stops the guest if it is running the helper with this ID. The helper gets `timeout_ms` to power off. */
  endHelper?(name: string, id: string, timeout_ms: number): Promise<void>;
}
