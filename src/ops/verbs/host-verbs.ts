/**
 * The remote calls (verbs) with which jobs check or administer a host itself. Most are implemented in
 * src/node/local/admin.
 */

import type { KnownLevels } from '../../config/levels.ts';
import type { InstanceDevice } from '../../config/model.ts';
import type { NodeSwitch } from '../../config/nodes/node-switch.ts';
import type { StorageProblem } from '../../drivers/health/types.ts';
import type { HookReport } from '../../drivers/hooks/types.ts';
import type { GuestHalt, GuestPlatform, HostAccelerator } from '../../drivers/hypervisor/types.ts';
import type { BrokenNic, FoundName, NicLink } from '../../drivers/network/types.ts';
import type { OobCommand, OobPayload } from '../../drivers/power/types.ts';
import type { LvmFinding } from '../../drivers/storage/lvm/types.ts';
import type { Reason } from '../../errors/reasons.ts';
import type { ProbeReport } from '../host-problems.ts';
import type { PlacedDisk } from './disk-verbs.ts';
import { verb } from './verb.ts';

/** A host that has the key of a node, and is refused because it is not that node's machine. */
export interface NodeCopy {
  /** The UUID of the node. */
  readonly node: string;
  /** The name that the host gives itself. */
  readonly name: string;
  /** The address that the host connects from, or '' if the host is reporting about itself. */
  readonly ip: string;
  /** '' if the machine has no identity. */
  readonly machine_id: string;
}

/**
 * The certificate that a node's remote API presents: the cluster's `current` one, a `former` one, or one from
 * a file that the operator has `given` to this node. Earlier releases do not report `starts`.
 */
export type CertificateReport =
  | { readonly state: 'none' }
  | { readonly state: 'current' | 'former'; readonly starts?: number; readonly ends: number }
  | { readonly state: 'given'; readonly path: string; readonly starts?: number; readonly ends: number }
  | { readonly state: 'unusable'; readonly path: string; readonly problem: string };

/** What is wrong with a storage directory on one node. */
export interface StorageReport {
  readonly problem?: StorageProblem;
  /**
   * Problems of any volume group or thin pool of the node. They are all listed in the report for the
   * cluster's volume group.
   */
  readonly findings?: readonly LvmFinding[];
  /** For a volume group, the sizes of its smallest and its largest physical volume. */
  readonly physical_mib?: { readonly least: number; readonly most: number };
  /** The UUID of a node that does not see a file that this node has written here. */
  readonly not_shared_with?: string;
  /** The instances of other nodes whose shared disks this node cannot see. */
  readonly unseen?: { readonly count: number; readonly first: readonly string[] };
}

/** An address of a node that its host does not have. */
export interface AddressProblem {
  /** True for the primary IP, and false for the secondary IP. */
  readonly is_primary: boolean;
  readonly text: string;
  /** The command that solves it. */
  readonly fix: string;
  /** The machine-readable reason. Releases up to 0.2.0 do not send it. */
  readonly reason?: Reason;
}

export interface NodeVerifyReport {
  /** The results of the host's health checks. Undefined if it runs an earlier release. */
  readonly probes?: ProbeReport;
  /** Undefined if there are no problems, or if the agent is too old to check. */
  readonly address_problems?: readonly AddressProblem[];
  /** The report for each storage directory. Undefined if the agent is too old to check. */
  readonly storage?: Readonly<Record<string, StorageReport>>;
  /**
   * Why the node does not hold the master IP although it is the leader. Undefined if it holds the address, or
   * need not.
   */
  readonly master_ip_problem?: string;
  /** Undefined if the node has no remote API that needs a certificate. */
  readonly certificate?: CertificateReport;
  readonly guests: readonly {
    name: string;
    uuid: string;
    epoch: number;
    state: string;
    full_disks?: readonly number[];
    halt?: GuestHalt;
    accel?: 'kvm' | 'tcg';
  }[];
  /** The accelerator that new KVM guests get. Undefined if it is unknown. */
  readonly accelerator?: HostAccelerator;
  /** Files under the storage directories that no disk of the configuration names. */
  readonly orphan_files: readonly string[];
  /** With `is_unknown`, the storage has failed to say whether the volume exists. */
  readonly missing_disks: readonly { instance: string; disk: string; path: string; is_unknown?: true }[];
  /** The detached disks whose volumes are missing. Undefined if there are none. */
  readonly missing_detached?: readonly { disk: string; path: string }[];
  /** The resources that the configuration needs and the host lacks. Undefined if the host did not check. */
  readonly lacks?: Readonly<Record<'links' | 'os' | 'oob_programs', readonly string[]>> & {
    /**
     * Messages about the packet filters and the services for guests, such as DHCP and DNS, that fail or were
     * just repaired.
     */
    readonly guest_networks?: readonly string[];
    readonly broken_nics?: readonly BrokenNic[];
  };
  readonly applied_index: number;
  readonly state_hash_at: { index: number; hash: string };
  readonly version: string;
  /**
   * True if the node's keeper (the process that supervises its guests) was started before an upgrade.
   * Undefined if it is current, or if the agent cannot tell.
   */
  readonly outdated_keeper?: boolean;
  /** The hosts that this node refuses because they are copies of other nodes. Undefined if there are none. */
  readonly copies?: readonly NodeCopy[];
  /** The feature levels that the node's agent supports. If undefined, it supports only level 1. */
  readonly levels?: KnownLevels;
  readonly wall_time: number;
  readonly hypervisors: Readonly<Record<string, { available: boolean; reason: string }>>;
  /** The free memory under the key `memory`, and the free space of each storage directory under its path. */
  readonly free_mib: Readonly<Record<string, number>>;
}

export const host_verbs = {
  'node.check': verb<
    {
      hypervisor: string;
      disk_template: string;
      os: string;
      memory_mib: number;
      hvparams: Record<string, string | number | boolean | null>;
      nics: readonly NicLink[];
      /**
       * The platform of a running guest that is to migrate to this node, from `instance.describe`. Older
       * agents ignore it.
       */
      platform?: GuestPlatform;
      /** Programs that the start will run. Older agents ignore them. */
      programs?: readonly string[];
      /** The devices that must be free, and the UUID of the instance that needs them. */
      devices?: { instance: string; wanted: readonly InstanceDevice[] };
      /** The names of the parameters that `os` must support. */
      os_parameters?: readonly string[];
      /** Hypervisor parameters whose files must exist on this node now. */
      paths_of?: Record<string, string | number | boolean | null>;
      /** Disks that are to be created on this node, and so must not exist yet. */
      new_disks?: readonly PlacedDisk[];
    },
    /**
     * `problems` has a message for each check that failed, and from feature level 6 `reasons` has their
     * machine-readable reasons. `os_problem` says why the OS definition cannot be installed there, and is
     * undefined if it can. `os_untrusted` means that its scripts may run only in a temporary guest.
     */
    {
      problems: string[];
      reasons?: Reason[];
      os_problem?: string;
      os_untrusted?: true;
      /** The bridge that one of the problems is about. Jobs store it from feature level 6. */
      missing_bridge?: string;
      /** What new Secure Boot variables would lack on this node. It does not keep a guest from starting. */
      secure_boot_warning?: string;
      free_memory_mib: number;
    }
  >({ lease: false, read_only: true }),
  /** Why the node cannot have this Open vSwitch bridge; null if it can. */
  'switch.check': verb<{ wanted: NodeSwitch }, { problem: string | null }>({ lease: false, read_only: true }),
  /** Sets up the switch that the node's parameters ask for now. */
  'switch.create': verb<Record<string, never>>({ lease: false }),
  /**
   * Resolves a host name on this node, and returns null if it is unknown. With `probe`, it also checks
   * whether the address is in use.
   */
  'node.look-up': verb<{ name: string; probe: boolean }, FoundName | null>({ lease: false, read_only: true }),
  /** Returns those of the IP addresses that the host does not have. */
  'node.lacks-addresses': verb<{ ips: readonly string[] }, readonly string[]>({
    lease: false,
    read_only: true,
  }),
  /**
   * Measures a directory in MiB: the size and the free space of its file system, and the space that its files
   * use, not counting holes.
   */
  'node.storage': verb<
    /**
     * With `template`, it measures the shared pool that the node uses for that template instead. `location`
     * in the result names the pool.
     */
    { template?: string; directory: string },
    { size: number; used: number; free: number; location?: string }
  >({ lease: false, read_only: true }),
  /** Returns everything that `cluster verify` needs to know about a node. */
  'node.verify': verb<Record<string, never>, NodeVerifyReport>({ lease: false, read_only: true }),
  /**
   * Finishes when the node's remote API no longer presents a certificate of a former CA. `given` is the
   * operator's certificate file if the node uses one, and otherwise ''.
   */
  'node.certificate': verb<Record<string, never>, { given: string }>({ lease: false }),
  /** Checks that a server could use this encrypted certificate and key. `problem` is '' if it could. */
  'node.check-certificate': verb<{ sealed: string }, { problem: string }>({ lease: false, read_only: true }),
  /**
   * Records what the node's running guests see of their machines (feature level 7). It returns the names of
   * those for which that has failed.
   */
  'node.report-machines': verb<Record<string, never>, { failed: readonly string[] }>({ lease: false }),
  /**
   * Prepares the node for a downgrade. It saves the applied state, so that the next start reads no earlier
   * entry of the Raft log. It returns the names of the guests whose mirrored disks use features that an older
   * release lacks: they forward their flushes, or pause at disk errors. Older releases return `true`.
   */
  'node.flush': verb<
    Record<string, never>,
    true | { forwarding: readonly string[]; pausing?: readonly string[] }
  >({ lease: false }),
  /**
   * Reboots this host with the operator's program, unless its boot counter has already passed `boot`. It
   * finishes when the program has ended, but the host may go down before it answers. With `hard`, the host
   * reboots at once, without an orderly shutdown.
   */
  'node.reboot': verb<{ boot: number; hard?: true }, { rebooted: boolean }>({ lease: false }),
  /**
   * Runs Ganeti's out-of-band program for another host, unless that host's boot counter has already passed
   * `boot`. If `boot` is null, it always runs.
   */
  'node.oob': verb<
    { program: string; command: OobCommand; node: string; boot: number | null; timeout_ms: number },
    { ran: boolean; payload: OobPayload }
  >({ lease: false }),
  /**
   * Lets the watchdog reset this host, unless its boot counter has already passed `boot`. It fails if the
   * host is not reset.
   */
  'node.fence-test': verb<{ boot: number }>({ lease: false }),
  /**
   * Says where this host stores the backups of a burn-in (a test of the cluster). With `remove`, it deletes
   * that directory.
   */
  'burnin.directory': verb<{ run: string; remove: boolean }, { location: string }>({ lease: false }),
  /**
   * For a burn-in, disconnects this node from all others after the delay, unless a guest outside the test or
   * the quorum depends on it by then.
   */
  'burnin.disconnect': verb<{ run: string; delay_ms: number; duration_ms: number }>({ lease: false }),
  /**
   * Runs this host's scripts for an operation, one after the other. `problem` is '' for one that succeeded.
   */
  'node.hooks': verb<
    { hook: string; phase: 'pre' | 'post'; env: Readonly<Record<string, string>> },
    { scripts: readonly HookReport[] }
  >({ lease: false, abortable: true, attempt_minutes: 10 }),
  /** Runs one of this host's restricted commands. */
  'node.restricted': verb<{ command: string }, { output: string }>({ lease: false }),
  /** Decrypts the values on this node, as a test, and returns their names and lengths. */
  'test.secrets': verb<{ secrets: Readonly<Record<string, string>> }, { found: string[] }>({ lease: false }),
  'test.delay': verb<{ duration_ms: number }>({ lease: false, abortable: true, attempt_minutes: 60 }),
};
