/** The driver interface for hypervisors. */

import type { MirrorJob } from '../mirror/types.ts';
import type { NicSpec } from '../network/types.ts';
import type { Capabilities } from '../types.ts';

export interface GuestDisk {
  readonly path: string;
  readonly mode: 'rw' | 'ro';
  readonly uuid: string;
  /**
   * Its writes go, besides, to an NBD export of that name (the disk's uuid) and size on a unix socket, and are acknowledged
   * when both have them, or when that answers an error.
   */
  readonly mirror?: GuestMirror;
  /** Other hosts reach it: no write may wait in this host's page cache, to get there after those of a successor. */
  readonly shared?: boolean;
  /** The hypervisor's: where it is on the guest's bus. Absent: it has no place of its own. */
  readonly slot?: number;
}

export interface GuestMirror {
  readonly socket: string;
  readonly size_bytes: number;
  /** Of the disk, when the guest was started. */
  readonly epoch: number;
  /** The replica is the same as the own copy, byte by byte: nothing is to be copied but what is written from here on. */
  readonly even?: boolean;
}

/** Everything needed to start a guest; parameters are filled (inheritance resolved). */
export interface GuestSpec {
  readonly uuid: string;
  readonly name: string;
  readonly epoch: number;
  readonly memory_mib: number;
  /** It can be asked to give some of that back while it runs. */
  readonly balloon?: true;
  readonly vcpus: number;
  readonly hvparams: Readonly<Record<string, string | number | boolean | null>>;
  readonly disks: readonly GuestDisk[];
  readonly nics: readonly NicSpec[];
  readonly tags: readonly string[];
  readonly protected: boolean;
  /** Whole cores, or whole NUMA nodes, that no other guest of its host runs on. Absent: it shares them. */
  readonly exclusive?: 'cpu' | 'numa';
  /** The cluster's, for `security_model=pool`. */
  readonly uid_pool?: readonly (readonly [first: number, last: number])[];
  readonly helper?: Helper;
}

/** What an instance boots for once in place of its own system. */
export interface Helper {
  /** Of this one run. */
  readonly id: string;
  /** A raw disk image, which is never written. */
  readonly image: string;
}

export interface Accelerator {
  /** `tcg` is QEMU's emulation of the processor. */
  readonly accel: 'kvm' | 'tcg';
  /** Why this one. */
  readonly reason: string;
}

export interface HostAccelerator extends Accelerator {
  /** Emulated guests are no fault on this host, as in a lab. */
  readonly emulation_allowed: boolean;
}

/** What a running guest has of its host, and must find again on a host that it migrates to. */
export interface GuestPlatform {
  readonly accel: 'kvm' | 'tcg';
  readonly cpu_vendor: string;
  readonly cpu_flags: readonly string[];
}

export interface GuestInfo {
  readonly name: string;
  readonly uuid: string;
  readonly epoch: number;
  readonly state: 'running' | 'paused' | 'starting' | 'shutdown';
  /** Without what it has given back. */
  readonly memory_mib: number;
  readonly vcpus: number;
  readonly pid: number;
  readonly accel?: Accelerator['accel'];
  /** Where VNC or SPICE listens. */
  readonly screen_port?: number;
  /** Disks, by index, that are full: it stands still with a write that found no room ({@link HypervisorDriver.tryAgain}). */
  readonly full_disks?: readonly number[];
  /** Mirrored disks, by uuid, with {@link MirrorJob.own_failed}. */
  readonly failed_disks?: readonly string[];
  /** As {@link KeptProcess.held}. */
  readonly held?: boolean;
}

export interface ConsoleInfo {
  /** `unix`: a byte stream on a unix socket of this host. `starting`: not known yet; ask again. */
  readonly kind: 'unix' | 'none' | 'starting';
  readonly path: string;
  readonly message: string;
}

/** Where a copy of a guest waits for its state. */
export interface MigrationDoor {
  readonly host: string;
  readonly port: number;
  /** Where it takes in what is on the disks; null: both hosts reach them. */
  readonly disks_port: number | null;
  /** It expects memory over several connections. */
  readonly multifd?: boolean;
  /** Who does not know it is not let in, and cannot read along: never logged, never part of the configuration. */
  readonly key: string;
}

export interface MigrationLimits {
  /** 0: no limit. */
  readonly bandwidth_mib_s: number;
  /** How long the guest may stand still for the last of it. */
  readonly downtime_ms: number;
  /** false: it stands still from the beginning. */
  readonly live: boolean;
  /** The hypervisor's own names of what helps a guest that writes faster than its memory can be sent. */
  readonly capabilities: readonly string[];
}

export interface SentSoFar {
  readonly what: 'disks' | 'memory';
  readonly sent_bytes: number;
  /** Still to be sent, or sent again. */
  readonly left_bytes: number;
}

export interface Sent {
  readonly total_ms: number;
  /** For how long the guest stood still meanwhile. */
  readonly stood_ms: number;
  readonly sent_bytes: number;
  /** Part of its memory is still here alone, and there is no way back once the copy has gone on: {@link HypervisorDriver.sendRest}. */
  readonly postcopy?: true;
}

/** What is to happen to the devices of a guest that runs. */
export interface PlugChange {
  /** Whether any of that kind come or go. */
  readonly disks: boolean;
  readonly nics: boolean;
  /** How many more there will be in all. */
  readonly more: number;
}

export interface HypervisorDriver {
  readonly name: string;
  /** Its guests never open their disks, so no second copy is brought up to date. */
  readonly ignores_disks?: true;
  capabilities(): Promise<Capabilities>;
  /** Throws `invalid` naming the parameter, the value and what was expected. */
  validate(hvparams: GuestSpec['hvparams']): void;
  /** Throws when this host lacks a file that these parameters name. Absent: none names a file. */
  checkPaths?(hvparams: GuestSpec['hvparams']): Promise<void>;
  /**
   * Throws when this host cannot provide the machine type, accelerator or CPU that these parameters ask for.
   * @param running of a guest that is to migrate here, from {@link platformOf} on its host
   */
  checkPlatform?(hvparams: GuestSpec['hvparams'], running?: GuestPlatform): Promise<void>;
  platformOf?(name: string): Promise<GuestPlatform>;
  /** What new guests get, as last found by {@link capabilities} or a start; undefined before that. */
  accelerator?(): HostAccelerator | undefined;
  /**
   * Runs already with this uuid and epoch: fine. With an older epoch: refuses. `paused`: created but its CPUs do not run.
   * `here`: refuses unless it is there already.
   */
  start(guest: GuestSpec, options: { readonly paused: boolean; readonly here?: boolean }): Promise<void>;
  /**
   * Asks the guest to power off; after `timeout_ms` (0: at once) kills it. Resolves when proven gone, NICs taken down.
   * Answers how its mirrored disks stood when it did, if it could be made to stand still first; otherwise only those
   * that are known to have failed.
   */
  stop(name: string, timeout_ms: number): Promise<readonly MirrorJob[]>;
  /** Reset without the process ending. @param key in ASCII; asked again with that of the last reset, it does nothing */
  reset(name: string, key: string): Promise<void>;
  /**
   * Stops the CPUs and drains I/O; resolves only when the hypervisor confirmed. To false when it may still let the guest go on
   * by itself: QEMU does that to one which stands still for the end of a migration, when the migration fails.
   */
  pause(name: string, timeout_ms: number): Promise<boolean>;
  /** @param onWarning is told, in place of the host's log, what a guest that came from another host runs without */
  resume(name: string, onWarning?: (text: string) => void): Promise<void>;
  /** Has a guest with `full_disks` write again what found no room. Nothing for any other, or after a {@link pause}. */
  tryAgain(name: string): Promise<void>;
  /** What a guest was started with, the defaults of this host filled in, so that a copy elsewhere can be its equal. */
  describe(name: string): Promise<GuestSpec>;
  /**
   * Starts a copy of a guest of another host, which waits for its state and runs nothing. Waits already under this uuid
   * and epoch: fine.
   * @param with_disks what is on its disks comes along; they are there, and empty
   * @param port the first of 64 that are tried (and 64 more for disks); 0: any
   * @param postcopy it may have to go on before all of its memory is there. Resolves with why it cannot; null: it can, or
   * need not
   */
  receive(
    guest: GuestSpec,
    with_disks: boolean,
    host: string,
    port: number,
    postcopy?: boolean,
  ): Promise<string | null>;
  /** Of a copy that waits. */
  door(name: string): Promise<MigrationDoor>;
  /**
   * Sends a guest's state. Resolves when all of it is there and this guest stands still, its writes on its disks; nothing
   * but {@link resume} lets it go on then. On the way already to that door: goes on with that. Rejects otherwise, or once
   * `signal` is aborted: the guest runs, or stands still, and {@link stay} tells which.
   */
  send(
    name: string,
    door: MigrationDoor,
    limits: MigrationLimits,
    onProgress: (progress: SentSoFar) => void,
    signal: AbortSignal,
  ): Promise<Sent>;
  /**
   * Sends what the copy of a guest has not got yet, first what it asks for. Resolves when it has all. Rejects when that
   * is not to be hoped for any more, or `signal` is aborted.
   * @param listen has the copy listen once more after a lost connection; resolves with the port
   */
  sendRest(
    name: string,
    listen: () => Promise<number>,
    onProgress: (progress: SentSoFar) => void,
    signal: AbortSignal,
  ): Promise<void>;
  /** Of a copy that goes on while its memory comes, and has lost the connection to it: listens once more, on that port. */
  listenAgain(name: string): Promise<number>;
  /** Whether a guest has all of its memory here, once nobody sends it any more; false also if that is not certain after `timeout_ms`. */
  isWhole(name: string, timeout_ms: number): Promise<boolean>;
  /**
   * Sends no more of it; answers whether it runs. Does not let one that stands still go on. `lost`: it never can, since the
   * connection broke after its copy had got what it needs to go on.
   */
  stay(name: string): Promise<'runs' | 'stands' | 'lost'>;
  /**
   * Resolves when a copy has all of its state; it still runs nothing.
   * @param mirrors by uuid, where its disks' replicas are written to. Their gate must answer
   */
  arrive(name: string, timeout_ms: number, mirrors: ReadonlyMap<string, GuestMirror>): Promise<void>;
  /** Why what is asked for cannot be while the guest runs; null: it can. */
  plugProblem(name: string, change: PlugChange): Promise<string | null>;
  /**
   * Gives a guest those disks and NICs that it lacks, by their uuids; a NIC that it has is put on the bridge that it is to be on
   * now. Rejects when that fails: it has none more then than before, or some of them.
   */
  plug(name: string, devices: Pick<GuestSpec, 'disks' | 'nics'>): Promise<void>;
  /**
   * Takes disks and NICs away from a guest, which has to let go of them. Resolves when nothing of ours has them open.
   * Rejects with `timeout` when it does not, or once `signal` is aborted: {@link plug} gives back those that it let go.
   */
  unplug(name: string, uuids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Pulls the cables of NICs that a guest keeps, which it sees, until {@link plug}. */
  disconnect(name: string, nics: readonly string[]): Promise<void>;
  /** Asks a guest to do with so much memory, and waits a little. Resolves with what it has then: it may follow later, or never. */
  balloon(name: string, memory_mib: number): Promise<number>;
  /** A guest sees its disk, and the image becomes, so large. As large already, or larger: fine. Not for mirrored ones. */
  growDisk(name: string, disk: string, size_bytes: number): Promise<void>;
  /** Of a guest with mirrored disks, in order; of one that does not run: none. */
  mirrors(name: string): Promise<readonly MirrorJob[]>;
  /**
   * Copies what differs to a replica that takes writes again. In sync or at it already: fine, only the rate changes.
   * @param bytes_per_s 0: no limit
   */
  resumeMirror(name: string, disk: string, bytes_per_s: number): Promise<void>;
  /**
   * Forgets what differs, since the replica is another one, or the disk is larger, which the guest learns: all of it is to be
   * copied. The gate must answer errors meanwhile.
   */
  renewMirror(name: string, disk: string, epoch: number, size_bytes: number): Promise<void>;
  /** Every guest of this driver on this host, from the processes that really exist. */
  list(): Promise<readonly GuestInfo[]>;
  console(name: string): ConsoleInfo;
  /** The end of what a guest has written to its serial console on this host, also after it has stopped. */
  consoleLog?(name: string, most_bytes: number): Promise<Uint8Array>;
  /** Whether a guest was started `paused` and has not run since. */
  isStartedPaused?(name: string): Promise<boolean>;
  /** Rejects if the hypervisor would refuse to start the guest. Runs nothing and opens no disk. Resolves with what it could not check. */
  dryStart?(guest: GuestSpec): Promise<readonly string[]>;
  /** Removes sockets, logs and taps of a guest that is gone. */
  cleanup(name: string): Promise<void>;
  /** Ends the guest if it is this helper, which has `timeout_ms` to power off. Absent: it boots no helpers. */
  endHelper?(name: string, id: string, timeout_ms: number): Promise<void>;
}
