import type { Command } from '../../config/commands.ts';
import type { DiskRole } from '../../config/disks/state-disks.ts';
import type { KnownLevels } from '../../config/levels.ts';
import type { Params } from '../../config/model.ts';
import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import type { LogicalId } from '../../config/value-types.ts';
import type { StorageProblem } from '../../drivers/health/types.ts';
import type { HookReport } from '../../drivers/hooks/types.ts';
import type { ImageFacts } from '../../drivers/image/types.ts';
import type { OobCommand, OobPayload } from '../../drivers/power/types.ts';
import type { LvmFinding, LvmReport } from '../../drivers/storage/lvm/types.ts';
import type { FoundVolume } from '../../drivers/storage/takeover/types.ts';
import type { SnapshotVerbs } from '../opcodes/snapshot/snapshot-verbs.ts';
import type { BackupVerbs, SeriesRef } from './backup-verbs.ts';

export interface PlacedDisk {
  readonly template: string;
  readonly spec: import('../../drivers/storage/types.ts').DiskSpec;
}

/** Verbs that a node acts on for a step; arguments and results are plain data. Implemented in node/actions. */
export interface NodeVerbs extends BackupVerbs, SnapshotVerbs {
  'disk.create': { args: { disk: string }; result: null };
  'disk.remove': {
    args: { template: string; disk: import('../../drivers/storage/types.ts').DiskSpec };
    result: null;
  };
  /**
   * Makes a disk that no instance has yet: empty, or (`from`) with all that is on another one, which is this node's and whose
   * guest must not run.
   */
  'disk.make': { args: { instance: string; disk: PlacedDisk; from: PlacedDisk | null }; result: null };
  /** Removes those of these disks that no instance has, as far as they are here; the others are left alone. Never null: a lost node is. */
  'disk.discard': { args: { disks: readonly PlacedDisk[] }; result: true };
  /** Why the instance's disks cannot be converted while its guest runs; null if they can. */
  'disk.may-mirror': { args: { instance: string }; result: { problem: string | null } };
  /** Copies a running guest's disks to these new ones. Afterwards the guest writes to both, until `disk.settle`. */
  'disk.mirror': { args: { instance: string; epoch: number; disks: readonly PlacedDisk[] }; result: null };
  /** Leaves the guest on the new disks (`volumes`, by uuid) if the configuration has them, and otherwise on its old ones. */
  'disk.settle': { args: { instance: string; volumes: readonly string[] }; result: true };
  /** Fails unless the volume could be adopted. */
  'disk.inspect': { args: { template: string; volume: LogicalId }; result: { size_mib: number } };
  'disk.adopt': { args: { disk: PlacedDisk; volume: LogicalId }; result: null };
  /** Undoes `disk.adopt`. It never deletes anything. */
  'disk.give-back': { args: { disk: PlacedDisk; volume: LogicalId }; result: null };
  /** What Ganeti's configuration on this host says about an instance, and which node Ganeti's master is. */
  'takeover.record': {
    args: { instance: string };
    result: {
      master: string;
      record: {
        admin_state: string;
        disks_active: boolean;
        version: string;
        secrets: Readonly<Record<string, string>>;
      } | null;
    };
  };
  /** Whether this host could start an instance that the configuration does not have. It touches no disk or guest. */
  'takeover.dry-start': {
    args: Pick<Extract<Command, { type: 'instance-add' }>, 'instance' | 'disks'>;
    result: { problem: string | null; unchecked: readonly string[] };
  };
  /** Fails if this host runs the guest, or has one of its disks open. */
  'takeover.check': { args: { instance: string; name?: string; disks: readonly PlacedDisk[] }; result: null };
  'takeover.measure': {
    args: { disks: readonly PlacedDisk[] };
    result: readonly FoundVolume[];
  };
  /** Zeroes what the data volumes of DRBD disks have beyond their devices. */
  'takeover.clear-ends': { args: { disks: readonly PlacedDisk[] }; result: null };
  /** Deactivates disks that the configuration no longer has, and takes their DRBD devices down. */
  'takeover.release': { args: { disks: readonly PlacedDisk[] }; result: true };
  /** Grows a volume to the size in `disk` before the configuration has that size. */
  'disk.extend': { args: { instance: string; disk: PlacedDisk }; result: null };
  /** Opens the disks of an instance of this node for another use, or closes them. On any other node it does nothing. */
  'disk.reopen': { args: { instance: string; use: 'exclusive' | 'migration' | 'none' }; result: null };
  /** What this host has of a disk. */
  'disk.info': { args: { disk: string }; result: { exists: boolean; path: string; size_mib: number } };
  /** Makes what is in this host's image of a disk the same as in that of the node `from`, whose guest does not run. */
  'disk.copy': { args: { disk: string; from: string; compress?: boolean }; result: { copied_bytes: number } };
  /** `disks`: in the place of those that the instance has. */
  'os.create': {
    args: {
      instance: string;
      reinstall: boolean;
      force_variant?: true;
      osparams: Record<string, string>;
      /** Further ones, sealed. */
      secrets?: Readonly<Record<string, string>>;
      disks?: readonly PlacedDisk[];
    };
    result: null;
  };
  /** Empties the first CD-ROM drive of its guest, if that runs here. */
  'instance.eject': { args: { instance: string; name: string; hypervisor: string }; result: null };
  /** Reads a path or URL into this node's cache, as the image with this uuid. */
  'image.fetch': { args: { image: string; source: string; checksum: string | null }; result: ImageFacts };
  /** Copies an image of the catalog from another node. */
  'image.copy': { args: { image: string; name: string }; result: null };
  /** Removes the files of this image, and of all that are not in the catalog. */
  'image.prune': { args: { image: string }; result: null };
  /** Writes an image, by name, path or URL, to an instance's first disk, or to `disk` if that is given. */
  'os.image': { args: { instance: string; image: string; disk?: PlacedDisk }; result: null };
  /** Tells what is installed that its instance has another name now. */
  'os.rename': { args: { instance: string; old_name: string }; result: null };
  /** Writes a backup of an instance whose guest does not run, from the disks of the node `from`. */
  'backup.write': {
    args: { instance: string; from: string; compress?: boolean };
    result: { copied_bytes: number };
  };
  /** Removes what an unfinished export has left on this node. */
  'export.discard': { args: { name: string }; result: null };
  /** Sends the disks of an instance of this node, whether it is running or not, to an unfinished export on the node `to`. */
  'export.send': {
    args: {
      instance: string;
      to: string;
      name: string;
      by_script: boolean;
      compress: boolean;
      /** Its guest was started paused under this epoch, and runs as soon as the instant of the export is fixed. */
      paused_epoch: number | null;
    };
    result: {
      time: number;
      consistency: 'stopped' | 'frozen' | 'crash';
      dump_bytes: readonly number[];
      copied_bytes: number;
    };
  };
  /** Describes what `export.send` has sent here, and puts it in the place of the former export. */
  'export.complete': {
    args: { instance: string; name: string; time: number; by_script: boolean; dump_bytes: readonly number[] };
    result: { dir: string };
  };
  /** Fills a new disk of this node from a dump on the node `from`. `os` has the import script; it is null for a raw image. */
  'export.restore': {
    args: {
      disk: string;
      from: string;
      path: string;
      size_bytes: number;
      os: string | null;
      compress: boolean;
    };
    result: null;
  };
  /** What an export on this node says of its instance; null if there is none. The directory `path` is tried first. */
  'backup.describe': { args: { name: string; path?: string }; result: InstanceBackup | null };
  /** Fills a disk of this node from an image, `image`, of the backup `name` that the node `from` has. `image_mib`: where the disk is larger. */
  'backup.restore': {
    args: { disk: string; from: string; name: string; image: string; image_mib?: number; compress?: boolean };
    result: { copied_bytes: number };
  };
  /** Fails unless the backup has all of its files. An `id` of null means the newest. */
  'backup.find': { args: SeriesRef & { id: string | null }; result: StoredBackup };
  'backup.remove': { args: { name: string }; result: { was_there: boolean } };
  /** Makes a key on the instance's node by which its disks go to another cluster; the answer is Ganeti's. */
  'transfer.prepare': { args: Record<string, never>; result: ExportOffer };
  /** Fails when its disks cannot go there, as far as that is known before they do. */
  'transfer.check': { args: ExportTarget; result: null };
  /** Sends the disks of an instance whose guest does not run. Done when the other cluster has them. */
  'transfer.send': { args: ExportTarget & { instance: string; compress: boolean }; result: null };
  /** Opens a port for each disk of an instance that comes from another cluster. */
  'transfer.listen': {
    args: {
      instance: string;
      disks: number;
      /** What it is there. */
      os: string;
      source_handshake: readonly unknown[];
      source_x509_ca: string;
      timeout_ms: number;
    };
    result: ImportOffer;
  };
  /** Fills the instance's new disks with what comes there. They may be larger then than the configuration says. */
  'transfer.receive': {
    args: { instance: string; compress: boolean };
    result: { sizes_mib: readonly number[] };
  };
  'transfer.close': { args: { instance: string }; result: null };
  /** Compares this host's copy of a mirrored disk with the other one, while its guest runs. */
  'disk.compare': {
    args: { disk: string };
    result: {
      compared_bytes: number;
      differing: readonly { readonly offset: number; readonly length: number }[];
      differing_bytes: number;
      restless_bytes: number;
    };
  };
  /** This host's copy becomes as large as the configuration says, and its guest, if that runs here, is told. */
  'disk.grow': { args: { disk: string }; result: null };
  /** Whether its guest is there, paused or not. */
  'instance.state': { args: { instance: string; hypervisor: string }; result: { runs: boolean } };
  /**
   * Why disks and NICs cannot come to its guest, or go from it, while that runs; null: they can. `able`: what not every version
   * can: to plug a mirrored disk, and to put a NIC on another bridge while the guest keeps it.
   */
  'instance.may-plug': {
    args: {
      instance: string;
      name: string;
      hypervisor: string;
      change: import('../../drivers/hypervisor/types.ts').PlugChange;
    };
    result: { problem: string | null; able?: readonly ('mirrored' | 'reconnect')[] };
  };
  /** Gives its guest, if that runs here under `epoch`, those of `devices` (uuids) that the configuration has and it lacks. */
  'instance.plug': {
    args: { instance: string; epoch: number; devices: readonly string[] };
    result: null;
  };
  /** Takes disks and NICs from its guest. Fails when that does not let go of them in time: `instance.plug` then gives back what it did. */
  'instance.unplug': {
    args: {
      instance: string;
      epoch: number;
      devices: readonly string[];
      /** NICs that the guest keeps: only their cables are pulled. */
      cables?: readonly string[];
    };
    result: null;
  };
  /**
   * Sets the total vCPUs and MiB of its guest as far as possible. With a `refusal`, nothing of that kind is added. The result
   * is null if the guest does not run here under `epoch`.
   */
  'instance.resize': {
    args: { instance: string; epoch: number } & {
      [kind in 'vcpus' | 'memory']?: { total: number; refusal: string | null };
    };
    result: { [kind in 'vcpus' | 'memory']?: import('../../drivers/hypervisor/types.ts').Resized } | null;
  };
  /** Asks its guest to do with so much memory; answers what it has a little later. */
  'instance.balloon': {
    /** `for_migration`: the size is an upper bound and is not manual, and the step fails unless the guest follows. */
    args: { instance: string; epoch: number; memory_mib: number; for_migration?: true };
    result: { memory_mib: number };
  };
  /** Starts what the node's own applied state says, if it names this node, its boot and `epoch`. */
  'instance.start': {
    args: {
      instance: string;
      epoch: number;
      hvparams: Record<string, string | number | boolean | null>;
      paused: boolean;
      /** For this start, on top of its own. */
      beparams?: Params;
    };
    result: null;
  };
  /** As `instance.start`, from another image; over when that has ended, or was shut down after `timeout_ms`. */
  'helper.run': {
    args: {
      instance: string;
      epoch: number;
      helper: import('../../drivers/hypervisor/types.ts').Helper;
      timeout_ms: number;
      shutdown_ms: number;
      /** It has its NICs, and is served its OS definition on `nic`. It fails unless it fetches that in `startup_ms`, and then powers off in time. */
      install?: {
        nic: string;
        startup_ms: number;
        force_variant?: true;
        secrets?: Readonly<Record<string, string>>;
      };
    };
    result: { in_time: boolean };
  };
  'helper.end': { args: { name: string; hypervisor: string; id: string }; result: null };
  /** With `cleanup`, what `instance.cleanup` removes is gone, too, if it says `cleaned`. */
  'instance.stop': {
    args: { instance: string; name: string; hypervisor: string; timeout_ms: number; cleanup?: boolean };
    result: { was_running: boolean; cleaned?: boolean };
  };
  /** Once for a `key`, which a leader of an earlier version does not give. */
  'instance.reset': {
    args: { instance: string; name: string; hypervisor: string; key?: string };
    result: null | 'not-running';
  };
  /** Ends the guest at once, and removes taps, sockets and logs. */
  'instance.cleanup': { args: { instance: string; name: string; hypervisor: string }; result: null };
  /** What a guest of this node was started with. */
  'instance.describe': {
    args: { instance: string; name: string; hypervisor: string };
    /** `platform` is absent from older agents and from hypervisors that have none. */
    result: {
      guest: import('../../drivers/hypervisor/types.ts').GuestSpec;
      platform?: import('../../drivers/hypervisor/types.ts').GuestPlatform;
    };
  };
  /** Starts a copy that is to be sent the state of `guest`, if the node's applied state has this migration; `with_disks`: and what is on its disks, which are made here; `postcopy`: it may go on before all of its memory is there, or the result says why not. */
  'instance.receive': {
    args: {
      guest: import('../../drivers/hypervisor/types.ts').GuestSpec;
      with_disks: boolean;
      port: number;
      postcopy?: true;
      /** The guest's balloon works, so it can be shrunk as far as this. The result has the size that it may have here. */
      least_mib?: number;
    };
    result: { no_postcopy?: string; memory_mib?: number } | null;
  };
  /** Ends a copy, and removes `disks` that were made for it, unless the instance is this node's by now. */
  'instance.unreceive': {
    args: {
      instance: string;
      name: string;
      epoch: number;
      disks: readonly { template: string; spec: import('../../drivers/storage/types.ts').DiskSpec }[];
    };
    result: null;
  };
  /** Sends the state of a guest of this node to its migration target. If this succeeds, the guest is paused. */
  'instance.send': {
    args: {
      instance: string;
      epoch: number;
      limits: import('../../drivers/hypervisor/types.ts').MigrationLimits;
    };
    result: {
      total_ms: number;
      stood_ms: number;
      sent_bytes: number;
      /** The copies of its mirrored disks here have answered errors, and may be others than those there. */
      differs?: true;
      /** Part of its memory is to follow: `instance.send-rest`. */
      postcopy?: true;
    };
  };
  /** Sends what the copy of a guest still lacks of its memory; the guest was this node's under `epoch`. */
  'instance.send-rest': { args: { instance: string; epoch: number }; result: null };
  /** Whether a guest of this node has all of its memory here, or soon has. */
  'instance.is-whole': { args: { instance: string; epoch: number }; result: { whole: boolean } };
  /** A guest that was to be sent goes on here, if it is still this node's, under this epoch, and no migration is recorded. */
  'instance.stay': {
    args: {
      instance: string;
      epoch: number;
      /** Its node's own, which are of no use here once it is another's. */
      disks: readonly { template: string; spec: import('../../drivers/storage/types.ts').DiskSpec }[];
    };
    result: null;
  };
  /** A copy that has its state goes on, if the instance was given to it. `disks_ms`: for how long it waited for its disks. */
  'instance.arrive': {
    args: { instance: string; epoch: number };
    result: { disks_ms: number; warnings?: readonly string[] };
  };
  'node.check': {
    args: {
      hypervisor: string;
      disk_template: string;
      os: string;
      memory_mib: number;
      hvparams: Record<string, string | number | boolean | null>;
      nics: readonly import('../../drivers/network/types.ts').NicLink[];
      /** Of a running guest that is to migrate there, from `instance.describe`. Older agents ignore it. */
      platform?: import('../../drivers/hypervisor/types.ts').GuestPlatform;
      /** Names of parameters that `os` must take. */
      os_parameters?: readonly string[];
      /** Hypervisor parameters whose files must be there now. */
      paths_of?: Record<string, string | number | boolean | null>;
      /** Disks that are to be made here, and so must not be here yet. */
      new_disks?: readonly { template: string; spec: import('../../drivers/storage/types.ts').DiskSpec }[];
    };
    /** `os_problem`: why the OS definition cannot be installed there. Absent: it can; `os_untrusted`: by a helper guest only. */
    result: { problems: string[]; os_problem?: string; os_untrusted?: true; free_memory_mib: number };
  };
  /** Why the node cannot have this Open vSwitch bridge; null if it can. */
  'switch.check': { args: { wanted: NodeSwitch }; result: { problem: string | null } };
  /** Sets up the switch that the node's parameters ask for now. */
  'switch.create': { args: Record<string, never>; result: null };
  /** What a host name is there; null: nothing. `probe`: also whether its address is in use. */
  'node.look-up': {
    args: { name: string; probe: boolean };
    result: import('../../drivers/network/types.ts').FoundName | null;
  };
  /** In MiB: the file system that a directory is in, and what its files take of it, holes not counted. */
  'node.storage': {
    /** With `template`: of the shared pool that the node uses for it, which `location` names. */
    args: { template?: string; directory: string };
    result: { size: number; used: number; free: number; location?: string };
  };
  /** The sizes that disks of one template would have once they are created or grown here, or why they do not fit. */
  'disk.fit': {
    args: { disks: readonly PlacedDisk[] };
    result: { sizes_mib: readonly number[] } | { problem: string };
  };
  /** Writes the name of a disk's instance into the tag of its volume. */
  'disk.tag': { args: { disk: string }; result: null };
  'lvm.report': { args: Record<string, never>; result: LvmReport };
  'lvm.allocatable': { args: { device: string; allocatable: boolean }; result: null };
  /** Removes missing physical volumes. It fails if that would delete a volume that is not in `may_delete`. */
  'lvm.repair': { args: { group: string; may_delete: readonly string[] | null }; result: null };
  /** Everything `cluster verify` wants to know of a node. */
  'node.verify': { args: Record<string, never>; result: NodeVerifyReport };
  /** Done when its remote API shows no certificate of a former authority any more. `given`: the operator's file that it shows; '': none. */
  'node.certificate': { args: Record<string, never>; result: { given: string } };
  /** Why no server could show this certificate with its key; '': it could. */
  'node.check-certificate': { args: { sealed: string }; result: { problem: string } };
  /** Makes durable what it has applied, so that a start reads nothing of the log before that. Null: it is lost. */
  'node.flush': { args: Record<string, never>; result: true };
  /** Reboots this host by the operator's program, unless it has left the boot `boot` already. Done when that has ended; the host may go down before it answers. `hard`: at once, in no order. */
  'node.reboot': { args: { boot: number; hard?: true }; result: { rebooted: boolean } };
  /** Runs Ganeti's out-of-band program for *another* host, unless that has left the boot `boot` already; null: whatever its boot. */
  'node.oob': {
    args: { program: string; command: OobCommand; node: string; boot: number | null; timeout_ms: number };
    result: { ran: boolean; payload: OobPayload };
  };
  /** Has the watchdog reset this host, unless it has left the boot `boot` already. Fails when the host lives on. */
  'node.fence-test': { args: { boot: number }; result: null };
  /** Runs this host's scripts for an operation, one after the other. `problem` is '' for one that succeeded. */
  'node.hooks': {
    args: { hook: string; phase: 'pre' | 'post'; env: Readonly<Record<string, string>> };
    result: { scripts: readonly HookReport[] };
  };
  /** Runs one of this host's restricted commands. */
  'node.restricted': { args: { command: string }; result: { output: string } };
  /** Names and lengths of sealed values, if they can be read there. */
  'test.secrets': { args: { secrets: Readonly<Record<string, string>> }; result: { found: string[] } };
  'test.delay': { args: { duration_ms: number }; result: null };
}
export type VerbName = keyof NodeVerbs;

/** What a cluster tells of an instance that is to leave it, each part signed with the secret that both have. */
export interface ExportOffer {
  readonly handshake: readonly unknown[];
  readonly x509_key_name: readonly unknown[];
  readonly x509_ca: string;
}

/** What the other cluster tells: host, port, magic and signature for each disk. */
export interface ImportOffer {
  readonly disks: readonly (readonly unknown[])[];
  readonly x509_ca: string;
}

export interface ExportTarget {
  readonly x509_key_name: readonly unknown[];
  readonly destination_x509_ca: string;
  readonly disks: readonly (readonly unknown[])[];
}

/** A backup in a target. */
export interface StoredBackup {
  readonly id: string;
  readonly settings: InstanceBackup;
  /** This cluster made it, and can read its private OS parameters. */
  readonly same_cluster: boolean;
  /** The identity of its instance. Agents of earlier releases do not report it. */
  readonly owner?: string;
  /** The uuids of the disks that are not in it, because the guest would only get them at its next start. */
  readonly pending_disks?: readonly string[];
  /** For each disk, the names of the parameters that it had only inherited from its cluster or node group. */
  readonly inherited_params?: readonly (readonly string[])[];
}

/** An instance as a backup has it. */
export interface InstanceBackup {
  /** 2 if it has dumps from an export script. */
  readonly version: 1 | 2;
  /** Not stored: which settings of Ganeti's are left out. */
  readonly warnings?: readonly string[];
  /** Not stored: where it is on the node that describes it. */
  readonly files?: { readonly dir: string; readonly images: readonly string[] };
  readonly name: string;
  /** Seconds since 1970. */
  readonly time: number;
  readonly disk_template: string;
  readonly os: string;
  readonly hypervisor: string;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /** Sealed for the cluster that it was made in. Absent: none. */
  readonly osparams_private?: Params;
  readonly tags: readonly string[];
  /** `network`: its name. */
  readonly nics: readonly {
    readonly name: string | null;
    readonly mac: string;
    readonly ips: readonly string[];
    readonly network: string | null;
    readonly nicparams: Params;
  }[];
  /** `uuid`: that of its image. */
  readonly disks: readonly {
    readonly uuid: string;
    readonly size: number;
    readonly params?: Params;
    readonly role?: DiskRole;
    readonly mode: 'rw' | 'ro';
    readonly name: string | null;
    /** The size of the export script's output. Absent for a raw image. */
    readonly dump_bytes?: number;
    /** Not stored: its file on the node that describes it. Absent below feature level 3. */
    readonly dump?: { readonly path: string; readonly size_bytes: number; readonly by_script: boolean };
  }[];
}

/** What a node's remote API proves itself by: the cluster's `current` or a `former` choice, or a file `given` to this node. */
export type CertificateReport =
  | { readonly state: 'none' }
  | { readonly state: 'current' | 'former'; readonly ends: number }
  | { readonly state: 'given'; readonly path: string; readonly ends: number }
  | { readonly state: 'unusable'; readonly path: string; readonly problem: string };

/** What is wrong with a storage directory on one node. */
export interface StorageReport {
  readonly problem?: StorageProblem;
  /** Under the cluster's volume group: what is wrong with any group or thin pool of the node. */
  readonly findings?: readonly LvmFinding[];
  /** Of a volume group: the sizes of its smallest and its largest physical volume. */
  readonly physical_mib?: { readonly least: number; readonly most: number };
  /** The uuid of a node that does not see a file that was written here. */
  readonly not_shared_with?: string;
  /** Instances of other nodes whose shared disks are not to be seen here. */
  readonly unseen?: { readonly count: number; readonly first: readonly string[] };
}

export interface NodeVerifyReport {
  /** By directory. Absent: an older agent, which does not look. */
  readonly storage?: Readonly<Record<string, StorageReport>>;
  /** Why it does not hold the master IP although it leads. Absent: it does, or need not. */
  readonly master_ip_problem?: string;
  /** Absent: it has no remote API that needs one. */
  readonly certificate?: CertificateReport;
  readonly guests: readonly {
    name: string;
    uuid: string;
    epoch: number;
    state: string;
    full_disks?: readonly number[];
    accel?: 'kvm' | 'tcg';
  }[];
  /** What new KVM guests get. Absent: not known. */
  readonly accelerator?: import('../../drivers/hypervisor/types.ts').HostAccelerator;
  /** Files under the storage directories that no disk of the configuration names. */
  readonly orphan_files: readonly string[];
  readonly missing_disks: readonly { instance: string; disk: string; path: string }[];
  /** The same of disks that no instance has. Absent: none. */
  readonly missing_detached?: readonly { disk: string; path: string }[];
  /** What the configuration counts on and the host does not have. Absent: it did not look. */
  readonly lacks?: Readonly<Record<'links' | 'os' | 'oob_programs', readonly string[]>>;
  readonly applied_index: number;
  readonly state_hash_at: { index: number; hash: string };
  readonly version: string;
  /** Its keeper was started before an upgrade. Absent: it is current, or the agent cannot tell. */
  readonly outdated_keeper?: boolean;
  /** Feature levels that its agent knows. Absent: the first. */
  readonly levels?: KnownLevels;
  readonly wall_time: number;
  readonly hypervisors: Readonly<Record<string, { available: boolean; reason: string }>>;
  /** `memory`, and each storage directory. */
  readonly free_mib: Readonly<Record<string, number>>;
}
