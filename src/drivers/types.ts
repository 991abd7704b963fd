/**
 * The outside world, one interface per kind. Drivers take plain parameters and return plain results; they know
 * nothing of Raft, jobs or the mesh. Every external program is an argument list with a timeout; its standard error is
 * in the error. All acts are idempotent: done twice is done once.
 */

/** What a driver says when something is wrong. `hint` ends in something to try. */
export class DriverError extends Error {
  readonly code:
    | 'missing-program'
    | 'invalid'
    | 'not-found'
    | 'exists'
    | 'failed'
    | 'timeout'
    | 'no-space'
    | 'unsupported';
  readonly hint: string;
  constructor(code: DriverError['code'], message: string, hint = '') {
    super(message);
    this.name = 'DriverError';
    this.code = code;
    this.hint = hint;
  }
}

export interface Capabilities {
  readonly available: boolean;
  /** Why not, and what would make it so. */
  readonly reason: string;
  readonly details: Readonly<Record<string, unknown>>;
}

// ---------------------------------------------------------------- storage

export interface DiskSpec {
  readonly uuid: string;
  readonly instance_name: string;
  readonly index: number;
  /** MiB */
  readonly size: number;
  readonly mode: 'rw' | 'ro';
  /** [driver, path] as in the configuration. */
  readonly logical_id: readonly (string | number)[];
}

export interface DiskCopyOptions {
  /** It may be the very file, under a second name, where both are on one file system: the first name is to go. */
  readonly may_share: boolean;
  readonly signal: AbortSignal;
  readonly progress: (done_bytes: number) => void;
}

export interface StorageDriver {
  /** For ranges on their way to another host, beside the event loop. Absent: they go as they are. */
  readonly packing?: {
    pack(bytes: Uint8Array): Promise<Uint8Array>;
    unpack(packed: Uint8Array, most_bytes: number): Promise<Uint8Array>;
  };
  readonly template: string;
  capabilities(): Promise<Capabilities>;
  /** The path a new disk gets: known before it exists, so that undo can name it. */
  plan(
    base_dir: string,
    disk: { readonly uuid: string; readonly instance_name: string; readonly index: number },
  ): readonly (string | number)[];
  /** Exists already with this uuid and size: fine. Exists otherwise: `exists`. ENOSPC leaves nothing behind. */
  create(disk: DiskSpec): Promise<void>;
  /** The same, with what is in the file `source`, which nobody writes meanwhile. There already: it is complete. */
  copy(disk: DiskSpec, source: string, options: DiskCopyOptions): Promise<void>;
  /** Makes it as large as `disk` says; what is there is kept, what comes is zero. Larger already: nothing is done. */
  grow(disk: DiskSpec): Promise<void>;
  /** SHA-256 of each `block_bytes` of a range, as it is now. */
  hash(disk: DiskSpec, offset: number, length: number, block_bytes: number): Promise<readonly string[]>;
  read(disk: DiskSpec, offset: number, length: number): Promise<Uint8Array>;
  /** Lasts once {@link sync} has resolved. */
  write(disk: DiskSpec, offset: number, bytes: Uint8Array): Promise<void>;
  sync(disk: DiskSpec): Promise<void>;
  /** `use` gets this driver with a {@link write} that is done by a process under the fence. Absent: no other host can get its disks. */
  fenced?<T>(fence: WriteFence, use: (storage: StorageDriver) => Promise<T>): Promise<T>;
  /** Gone already: fine. Removes the instance's directory too when it is empty. */
  remove(disk: DiskSpec): Promise<void>;
  info(disk: DiskSpec): Promise<{ readonly exists: boolean; readonly size: number; readonly path: string }>;
}

/** Of a process that writes disks. */
export interface WriteFence {
  /** It does nothing until this resolves. */
  readonly admit: (pid: number) => Promise<void>;
  /** Ends it. */
  readonly signal: AbortSignal;
}

// ---------------------------------------------------------------- mirrored disks

/** A disk that is kept on two hosts, as both are told of it (docs/mirror.md). */
export interface MirrorSpec {
  /** Name of the cluster. */
  readonly cluster: string;
  /** uuid */
  readonly instance: string;
  /** uuid */
  readonly disk: string;
  /** Of the disk, not of the instance. */
  readonly epoch: number;
  /** uuid of the node that has the other copy than the owner's. */
  readonly replica: string;
  readonly size_bytes: number;
  /** This host's own copy. */
  readonly path: string;
}

/** Where a host's gate is reached by others, and what it proves itself by (SHA-256 of its public key). */
export interface MirrorPeer {
  readonly host: string;
  readonly port: number;
  readonly fingerprint: string;
}

/** What this host's gate does for a disk. */
export type MirrorStatus =
  | {
      readonly role: 'primary';
      readonly disk: string;
      readonly epoch: number;
      /** `hold`: it is not told where the replica is, or not to use it yet; writes wait. */
      readonly mode: 'relay' | 'release' | 'hold';
      /** For how long something has waited without progress; 0: nothing waits. */
      readonly waiting_ms: number;
      /** {@link MirrorDriver.compare}. Absent: this gate cannot. */
      readonly compares?: boolean;
      /** The replica has let us in. */
      readonly connected: boolean;
      /** Why not, or why it was dropped last; '' for nothing to say. */
      readonly reason: string;
    }
  | {
      readonly role: 'replica';
      readonly disk: string;
      readonly epoch: number;
      readonly connected: boolean;
      readonly reason: string;
    };

/**
 * This host's side of its mirrored disks: the gate and the exports of the copies that others write. What it has promised
 * (epochs whose release was withdrawn, whose door was closed) it keeps over its own death and the host's.
 */
export interface MirrorDriver {
  capabilities(): Promise<Capabilities>;
  /** Where this host's gate listens, and what it proves itself by. Starts the gate unless it runs. */
  identity(): Promise<Omit<MirrorPeer, 'host'>>;
  /** The unix socket on which QEMU reaches a disk's replica; known before anything is there. */
  socketOf(disk: string): string;
  /**
   * On the primary: makes the disk known under this epoch. Told another epoch or peer than before: the connections of the
   * former are dropped, and what waits, waits. Begins as `hold` if it was not known.
   * @param peer null: where the replica is is not known
   */
  lead(spec: MirrorSpec, peer: MirrorPeer | null): Promise<void>;
  /**
   * Lets the guest write without its replica. Rejects for an epoch whose release was withdrawn. Resolves when it is in
   * effect.
   */
  release(disk: string, epoch: number): Promise<void>;
  /**
   * Withdraws the release of this epoch and every lower one for good, and then lets writes through to the replica, or has
   * them wait for it.
   */
  relay(disk: string, epoch: number): Promise<void>;
  /** On the primary: whether of large writes only that is sent which the replica lacks, for one more way there and back. */
  compare(disk: string, on: boolean): Promise<void>;
  /** The highest epoch whose release was withdrawn here; 0: none. */
  withdrawn(disk: string): Promise<number>;
  /**
   * On the replica: lets that primary, and no other, write the copy under this epoch. Rejects if its door was closed.
   * @param copy `failed`: it could not be written before: rejects as long as there is no room for more of it. `behind`: it does
   * not count, and is made ready to be compared
   */
  follow(
    spec: MirrorSpec,
    peer_fingerprint: string,
    copy?: { readonly failed?: boolean; readonly behind?: boolean },
  ): Promise<void>;
  /**
   * Lets nobody in under this epoch or a lower one, for good. Resolves when nothing that came in can reach the copy any
   * more and nothing of ours has it open. Not known here: only the promise is kept.
   */
  close(disk: string, epoch: number): Promise<void>;
  /** Knows nothing of it any more: its door is closed, nothing leads it. For a disk that is removed from this host. */
  forget(disk: string): Promise<void>;
  status(): Promise<readonly MirrorStatus[]>;
}

/** How a guest's own copy and its replica stand, as the hypervisor sees it. */
export interface MirrorJob {
  readonly disk: string;
  /** `none`: the guest runs without one. `stopped`: the replica could not be written; what differs is remembered. */
  readonly state: 'none' | 'stopped' | 'copying' | 'in-sync';
  readonly left_bytes: number;
  /** The disk's epoch in which it began to remember what differs; 0: none. */
  readonly since: number;
  /** The own copy has answered an error since the guest came here: it may be another than the replica. */
  readonly own_failed?: true;
}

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

// ---------------------------------------------------------------- to and from other clusters

/** A disk that goes to another cluster or comes from one, as raw bytes. */
export interface TransferDisk {
  readonly storage: Pick<StorageDriver, 'read' | 'write' | 'sync'>;
  readonly disk: DiskSpec;
}

export interface TransferOptions {
  readonly compress: boolean;
  readonly signal: AbortSignal;
  /** Of all disks together. */
  readonly progress: (done_bytes: number) => void;
}

/** Disks on their way between clusters: over TLS, each end proving itself by a key that the other was told of. */
export interface TransferDriver {
  /** A key of this host for one export, kept for a day; its certificate is PEM. */
  addKey(): Promise<{ readonly name: string; readonly cert: string }>;
  /** Resolves when the key is there. @throws DriverError `not-found` */
  needKey(name: string): Promise<void>;
  removeKey(name: string): Promise<void>;
  /**
   * Opens a port at `host` for each of `disks` disks, for whoever proves itself by `peer_cert`. They are closed when that has
   * come, after `timeout_ms`, and by {@link close}. `cert`: what proves this end. Open already under this `id`: opened anew.
   */
  listen(
    id: string,
    options: {
      readonly host: string;
      readonly disks: number;
      readonly peer_cert: string;
      readonly timeout_ms: number;
    },
  ): Promise<{
    readonly cert: string;
    readonly ports: readonly { readonly port: number; readonly magic: string }[];
  }>;
  /**
   * Fills new, empty disks with what comes. Resolves when all of it is durable, with how many MiB each has: exactly as many as it
   * was to have, but for volumes of Ganeti's, which may be a little larger than they say.
   */
  receive(id: string, disks: readonly TransferDisk[], options: TransferOptions): Promise<readonly number[]>;
  /** Whether a certificate is one of Skein's, which sends disks as they are; Ganeti has scripts for that. */
  isSkeins(cert: string): boolean;
  close(id: string): void;
  /** Resolves when the other end has taken all. */
  send(
    key_name: string,
    peer_cert: string,
    disks: readonly (TransferDisk & {
      readonly to: { readonly host: string; readonly port: number; readonly magic: string };
    })[],
    options: TransferOptions,
  ): Promise<void>;
}

// ---------------------------------------------------------------- network

/** A network as scripts are told of it. */
export interface NicNetwork {
  readonly name: string;
  readonly uuid: string;
  /** Prefix; null: none of that family. */
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  readonly mac_prefix: string | null;
  readonly tags: readonly string[];
}

export interface NicSpec {
  readonly uuid: string;
  readonly index: number;
  readonly name: string | null;
  readonly mac: string;
  readonly ip: string | null;
  /** Absent: none but `ip`. */
  readonly more_ips?: readonly string[];
  /** Absent: it is in none. */
  readonly network?: NicNetwork;
  /** Filled: `bridged`, `routed`, `openvswitch`, or `user` (QEMU's user-mode network, for hosts without root). */
  readonly mode: string;
  readonly link: string;
  readonly vlan: string;
  /** As that of a disk. */
  readonly slot?: number;
  /** Where it is to be at the next start, if the guest's bus has slots. */
  readonly wanted_slot?: number;
  /** Of its tap. Absent: one. */
  readonly queues?: number;
}

/** What a NIC is connected to. */
export type NicLink = Pick<NicSpec, 'mode' | 'link'> & Partial<Pick<NicSpec, 'vlan'>>;

export interface NetworkDriver {
  readonly mode: string;
  capabilities(): Promise<Capabilities>;
  /** Changes nothing. @throws DriverError when this host has nothing that such a NIC could be connected to */
  check(link: NicLink): Promise<void>;
  /** The tap alone, of a guest that still runs elsewhere; `up` follows once it is here. Absent: `up` does no harm before. */
  prepare?(instance_name: string, nic: NicSpec): Promise<{ readonly ifname: string }>;
  /** Makes the tap and connects it (nothing for `user`). Answers what QEMU needs. */
  up(
    instance_name: string,
    nic: NicSpec,
    tags: readonly string[],
  ): Promise<{ readonly ifname: string | null }>;
  down(instance_name: string, nic: NicSpec): Promise<void>;
}

// ---------------------------------------------------------------- processes

/**
 * Starts and ends processes that outlive the agent. The keeper implements it; a fake does in tests. Names are unique
 * on a host: `guest/INSTANCE`.
 */
export interface ProcessKeeper {
  /** Starts unless one of that name and `tag` runs already; resolves with its pid once exec succeeded. */
  spawn(spec: ProcessSpec): Promise<{ readonly pid: number }>;
  /** SIGKILL to everything in its group; resolves when proven gone. Gone already: fine. */
  kill(name: string, timeout_ms: number): Promise<void>;
  list(): Promise<readonly KeptProcess[]>;
  /** Called when a kept process ended by itself or was killed. */
  onExit(
    handler: (exit: {
      name: string;
      tag: string;
      code: number | null;
      signal: string | null;
      log_tail: string;
    }) => void,
  ): void;
}

export interface ProcessSpec {
  readonly name: string;
  /** Carried along and reported: an instance's `uuid:epoch`. */
  readonly tag: string;
  readonly argv: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly cwd: string;
  /** stdout and stderr go here (truncated at start). */
  readonly log_file: string;
  /** Subject to the lease: the keeper freezes and kills it when the lease has run out. */
  readonly protected: boolean;
  /** It may send its listening sockets to the keeper: the next one of its name is given them, as `--fd N=PATH`. */
  readonly holds_sockets?: boolean;
  /** It changes its user, and so outlives a keeper that is killed: refused if protected, or if the next one could not find it. */
  readonly untied?: boolean;
}

export interface KeptProcess {
  readonly name: string;
  readonly tag: string;
  readonly pid: number;
  readonly protected: boolean;
  readonly frozen: boolean;
  /** Frozen as it was, until it is let go by name. Absent: no, or a keeper that never does so. */
  readonly held?: boolean;
}

// ---------------------------------------------------------------- hypervisor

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

/** Post-copy among these: the guest goes on elsewhere before all of its memory is there. */
export const postcopy_capability = 'postcopy-ram';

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

// ---------------------------------------------------------------- OS definitions

export interface OsDefinition {
  readonly name: string;
  readonly path: string;
  readonly api_versions: readonly number[];
  readonly variants: readonly string[];
  readonly parameters: readonly { readonly name: string; readonly description: string }[];
  /** It has `create_untrusted`, which only a helper guest runs. */
  readonly untrusted?: true;
  readonly valid: boolean;
  /** Why it is not valid. */
  readonly reason: string;
}

export interface OsRun {
  readonly guest: GuestSpec;
  /** `name` or `name+variant`. */
  readonly os: string;
  readonly osparams: Readonly<Record<string, string>>;
  /** Values of private and secret parameters: they are struck from what the scripts say. */
  readonly hidden?: readonly string[];
  readonly hypervisor: string;
  readonly disk_sizes_mib: readonly number[];
  readonly beparams: Readonly<Record<string, unknown>>;
  readonly primary_node: string;
  readonly secondary_nodes: readonly string[];
  /** Of each disk; null: it has none. */
  readonly disk_names: readonly (string | null)[];
  /** When the instance was made, and last changed. */
  readonly ctime: number;
  readonly mtime: number;
  readonly reinstall: boolean;
  /** The definition need not list the variant. */
  readonly force_variant?: boolean;
  readonly log_file: string;
  readonly timeout_ms: number;
  /** The script that is given the disks waits, as this process, until that resolves; if it rejects, it never begins. */
  readonly admit?: ((pid: number) => Promise<void>) | undefined;
}

/** A host name as a resolver has it. */
export interface FoundName {
  readonly full_name: string;
  readonly address: string;
  /** Somebody was asked there, and has answered. */
  readonly in_use: boolean;
}

/** The OS parameter that names an image for the first disk; no definition needs to list it. */
export const os_image_param = 'os-image';

/** A part of a disk image. */
export interface ImagePiece {
  readonly offset: number;
  readonly bytes: Buffer;
  /** Of the whole image; null: not known before it has ended. */
  readonly size_bytes: number | null;
}

/** An installation by a helper guest. */
export interface HelperRun extends OsRun {
  /** Those of `osparams` that are not public. */
  readonly visibility: Readonly<Record<string, 'private' | 'secret'>>;
  /** uuid of the NIC that it is served on. */
  readonly nic: string;
}

/** What the metadata service has for one helper guest. */
export interface Installation {
  /** Whether it has been sent what it is to run. @throws DriverError when it cannot be served */
  isFetched(): boolean;
  close(): void;
}

export interface OsDriver {
  /** Has the parameters verified here, then serves them and the definition to the helper guest of `run`, until that is closed. */
  offer(run: HelperRun, signal: AbortSignal): Promise<Installation>;
  /** A raw image, by path or URL, in order. Fails when it stalls, and for one of more than `most_bytes`: at once, if that is known. */
  readImage(image: string, most_bytes: number, signal: AbortSignal): AsyncIterable<ImagePiece>;
  list(): Promise<readonly OsDefinition[]>;
  /** Runs `create`; rejects with the last lines of its log. `onLine` sees its output as it comes. */
  create(run: OsRun, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Runs `rename`, which tells what is installed its new name, that of `run`. Otherwise like {@link create}. */
  rename(run: OsRun, old_name: string, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
}

// ---------------------------------------------------------------- master IP

export interface MasterIpParams {
  readonly netdev: string;
  readonly ip: string;
  /** Prefix length. */
  readonly netmask: number;
  readonly family: 4 | 6;
  /** Operator's script, or '' for the built-in one. */
  readonly script: string;
}

export type OobCommand = 'power-on' | 'power-off' | 'power-cycle' | 'power-status' | 'health';

export const oob_health_states = ['OK', 'WARNING', 'CRITICAL', 'UNKNOWN'] as const;

/** Of `power-status`, of `health`, and of the commands that have nothing to say. */
export type OobPayload =
  | { readonly powered: boolean }
  | readonly (readonly [string, (typeof oob_health_states)[number]])[]
  | null;

export interface PowerDriver {
  /**
   * Runs the operator's program that reboots this host, `PROGRAM NODE`. The host may be gone before this resolves.
   * @param hard `PROGRAM NODE hard`: at once, whatever runs there
   */
  reboot(node: string, hard: boolean): Promise<void>;
  /**
   * Runs Ganeti's out-of-band program, `PROGRAM COMMAND NODE`, for another host, and reads what it says.
   * @throws DriverError when it fails, takes longer than `timeout_ms`, or says what Ganeti's interface does not know
   */
  outOfBand(program: string, command: OobCommand, node: string, timeout_ms: number): Promise<OobPayload>;
  /** Runs `PROGRAM power-status NODE`. Rejects, within 10 s, unless it answers whether that host has power. */
  isPowered(program: string, node: string): Promise<boolean>;
}

/** What became of one hook script; `problem` is '' when it ended well. */
export interface HookReport {
  readonly script: string;
  readonly problem: string;
}

export interface HookDriver {
  /** Operations for which there are scripts, as `HOOK-pre` and `HOOK-post`, sorted. */
  list(): Promise<readonly string[]>;
  /**
   * Runs all scripts for an operation, also after one that fails. Ends in bounded time.
   * @param phase null: they are in the directory `hook` itself, and told nothing
   * @param env without the prefix `GANETI_`
   */
  run(
    hook: string,
    phase: 'pre' | 'post' | null,
    env: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<readonly HookReport[]>;
}

/** A piece of a file on its way to another host; `end`: the last one, and what the file is to be. */
export interface FilePart {
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly end: { readonly mode: number; readonly mtime_s: number } | null;
}

export interface CommandDriver {
  /** Runs a command line in a shell. A status other than 0 is a result; rejects when it had none (killed, too long). */
  shell(
    command: string,
    timeout_ms: number,
    signal: AbortSignal,
  ): Promise<{ readonly code: number; readonly output: string }>;
  /**
   * Runs one of the operator's restricted commands, without arguments: what it says.
   * @throws DriverError `invalid` when there is none of that name that only root can have put there
   */
  restricted(name: string, signal: AbortSignal): Promise<string>;
  readPart(path: string, offset: number): Promise<FilePart>;
  /** In their order, from the first. The file is there, whole and synced, once the last one is written. */
  writePart(part: FilePart): Promise<void>;
}

/** Something that is certainly wrong with a host. */
export interface Ailment {
  /** What said so; the same for as long as it is the same thing. */
  readonly source: string;
  readonly text: string;
}

/** Why a storage directory does not work. `text` follows the directory's name in a sentence. */
export interface StorageProblem {
  readonly kind: 'missing' | 'hangs' | 'fails';
  readonly text: string;
}

/** How the names of the files begin that test a storage directory. */
export const probe_file_prefix = '.skein-probe-';

export interface StorageProbe {
  /** Writes and syncs a small file there. null: that worked. Ends within 30 s, and never rejects. */
  problemOf(directory: string): Promise<StorageProblem | null>;
  /** Keeps a file with a new name in the directory while `use` runs, for another host to look for. */
  withMarker<T>(directory: string, use: (name: string) => Promise<T>): Promise<T>;
  hasMarker(directory: string, name: string): Promise<boolean>;
}

export interface HealthDriver {
  /**
   * What is wrong with this host. Ends in bounded time, and never rejects.
   * @param directories whose file systems it needs
   */
  look(node: string, directories: readonly string[]): Promise<readonly Ailment[]>;
}

export interface MasterIpDriver {
  /** Runs the script with `start`. Ended by `signal` it rejects; the address may be up then. */
  start(params: MasterIpParams, signal?: AbortSignal): Promise<void>;
  /** Runs the script with `stop`; if it fails or hangs, removes the address directly and rejects afterwards, saying so. */
  stop(params: MasterIpParams): Promise<void>;
  /** Whether the address is on this host. */
  holds(params: MasterIpParams): Promise<boolean>;
}

/** The link of routed NICs that lead to the guest's own host, and no further. Ganeti's name. */
export const communication_link = 'communication_rt';

/** What every host is on that link. */
export const communication_address = '169.254.169.254';
