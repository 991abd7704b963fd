/** The verbs that check or administer a host itself. Most are implemented in src/node/local/admin. */

import type { KnownLevels } from '../../config/levels.ts';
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
  /** Where it connects from; '' if the host reports itself. */
  readonly ip: string;
  /** '' if the machine has no identity. */
  readonly machine_id: string;
}

/**
 * What a node's remote API proves itself by: the cluster's `current` or a `former` choice, or a file `given`
 * to this node. Earlier releases do not report `starts`.
 */
export type CertificateReport =
  | { readonly state: 'none' }
  | { readonly state: 'current' | 'former'; readonly starts?: number; readonly ends: number }
  | { readonly state: 'given'; readonly path: string; readonly starts?: number; readonly ends: number }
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

/** An address of a node that its host does not have. */
export interface AddressProblem {
  /** Otherwise it is the secondary IP. */
  readonly is_primary: boolean;
  readonly text: string;
  /** The command that solves it. */
  readonly fix: string;
  /** Releases up to 0.2.0 do not send it. */
  readonly reason?: Reason;
}

export interface NodeVerifyReport {
  /** Earlier releases have no probes. */
  readonly probes?: ProbeReport;
  /** Absent: there are none, or an older agent does not look. */
  readonly address_problems?: readonly AddressProblem[];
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
    halt?: GuestHalt;
    accel?: 'kvm' | 'tcg';
  }[];
  /** What new KVM guests get. Absent: not known. */
  readonly accelerator?: HostAccelerator;
  /** Files under the storage directories that no disk of the configuration names. */
  readonly orphan_files: readonly string[];
  readonly missing_disks: readonly { instance: string; disk: string; path: string }[];
  /** The same of disks that no instance has. Absent: none. */
  readonly missing_detached?: readonly { disk: string; path: string }[];
  /** What the configuration counts on and the host does not have. Absent: it did not look. */
  readonly lacks?: Readonly<Record<'links' | 'os' | 'oob_programs', readonly string[]>> & {
    /** Filters and network services that fail, or were just repaired. */
    readonly guest_networks?: readonly string[];
    readonly broken_nics?: readonly BrokenNic[];
  };
  readonly applied_index: number;
  readonly state_hash_at: { index: number; hash: string };
  readonly version: string;
  /** Its keeper was started before an upgrade. Absent: it is current, or the agent cannot tell. */
  readonly outdated_keeper?: boolean;
  /** The copies of nodes that it refuses. Absent: none. */
  readonly copies?: readonly NodeCopy[];
  /** Feature levels that its agent knows. Absent: the first. */
  readonly levels?: KnownLevels;
  readonly wall_time: number;
  readonly hypervisors: Readonly<Record<string, { available: boolean; reason: string }>>;
  /** `memory`, and each storage directory. */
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
      /** Of a running guest that is to migrate there, from `instance.describe`. Older agents ignore it. */
      platform?: GuestPlatform;
      /** Programs that the start will run. Older agents ignore them. */
      programs?: readonly string[];
      /** Names of parameters that `os` must take. */
      os_parameters?: readonly string[];
      /** Hypervisor parameters whose files must be there now. */
      paths_of?: Record<string, string | number | boolean | null>;
      /** Disks that are to be made here, and so must not be here yet. */
      new_disks?: readonly PlacedDisk[];
    },
    /**
     * `os_problem`: why the OS definition cannot be installed there. Absent: it can; `os_untrusted`: by a
     * helper guest only. From feature level 6, `reasons` has the reason of each problem.
     */
    {
      problems: string[];
      reasons?: Reason[];
      os_problem?: string;
      os_untrusted?: true;
      /** The bridge that one of the problems is about. Jobs store it from feature level 6. */
      missing_bridge?: string;
      free_memory_mib: number;
    }
  >({ lease: false, read_only: true }),
  /** Why the node cannot have this Open vSwitch bridge; null if it can. */
  'switch.check': verb<{ wanted: NodeSwitch }, { problem: string | null }>({ lease: false, read_only: true }),
  /** Sets up the switch that the node's parameters ask for now. */
  'switch.create': verb<Record<string, never>>({ lease: false }),
  /** What a host name is there; null: nothing. `probe`: also whether its address is in use. */
  'node.look-up': verb<{ name: string; probe: boolean }, FoundName | null>({ lease: false, read_only: true }),
  /** Those of the IP addresses that the host does not have. */
  'node.lacks-addresses': verb<{ ips: readonly string[] }, readonly string[]>({
    lease: false,
    read_only: true,
  }),
  /** In MiB: the file system that a directory is in, and what its files take of it, holes not counted. */
  'node.storage': verb<
    /** With `template`: of the shared pool that the node uses for it, which `location` names. */
    { template?: string; directory: string },
    { size: number; used: number; free: number; location?: string }
  >({ lease: false, read_only: true }),
  /** Everything `cluster verify` wants to know of a node. */
  'node.verify': verb<Record<string, never>, NodeVerifyReport>({ lease: false, read_only: true }),
  /**
   * Done when its remote API shows no certificate of a former authority any more. `given`: the operator's
   * file that it shows; '': none.
   */
  'node.certificate': verb<Record<string, never>, { given: string }>({ lease: false }),
  /** Why no server could show this certificate with its key; '': it could. */
  'node.check-certificate': verb<{ sealed: string }, { problem: string }>({ lease: false, read_only: true }),
  /**
   * Prepares for an older version. It saves the applied state, so that a start reads no earlier entry of the
   * log, and names the guests that forward their flushes or pause at disk errors. Older releases answer
   * `true`.
   */
  'node.flush': verb<
    Record<string, never>,
    true | { forwarding: readonly string[]; pausing?: readonly string[] }
  >({ lease: false }),
  /**
   * Reboots this host by the operator's program, unless it has left the boot `boot` already. Done when that
   * has ended; the host may go down before it answers. `hard`: at once, in no order.
   */
  'node.reboot': verb<{ boot: number; hard?: true }, { rebooted: boolean }>({ lease: false }),
  /**
   * Runs Ganeti's out-of-band program for *another* host, unless that has left the boot `boot` already; null:
   * whatever its boot.
   */
  'node.oob': verb<
    { program: string; command: OobCommand; node: string; boot: number | null; timeout_ms: number },
    { ran: boolean; payload: OobPayload }
  >({ lease: false }),
  /**
   * Has the watchdog reset this host, unless it has left the boot `boot` already. Fails when the host lives
   * on.
   */
  'node.fence-test': verb<{ boot: number }>({ lease: false }),
  /** Says where this host stores the backups of a burn-in. With `remove`, it deletes that directory. */
  'burnin.directory': verb<{ run: string; remove: boolean }, { location: string }>({ lease: false }),
  /** Leaves the mesh after the delay, unless another guest or the quorum depends on this node by then. */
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
  /** Names and lengths of sealed values, if they can be read there. */
  'test.secrets': verb<{ secrets: Readonly<Record<string, string>> }, { found: string[] }>({ lease: false }),
  'test.delay': verb<{ duration_ms: number }>({ lease: false, abortable: true, attempt_minutes: 60 }),
};
