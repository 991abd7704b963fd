/**
 * The driver interface for OS definitions, which are directories of scripts that install an operating system
 * on an instance's disks.
 */

import type { GuestSpec } from '../hypervisor/types.ts';

export interface OsDefinition {
  readonly name: string;
  readonly path: string;
  readonly api_versions: readonly number[];
  readonly variants: readonly string[];
  readonly parameters: readonly { readonly name: string; readonly description: string }[];
  /**
   * True if the definition has the script `create_untrusted`. That script never runs on the host, but only in
   * a temporary "helper" guest.
   */
  readonly untrusted?: true;
  readonly valid: boolean;
  /** A message that says why the definition is not valid, or '' if it is valid. */
  readonly reason: string;
}

export interface OsRun {
  readonly guest: GuestSpec;
  /** `name` or `name+variant`. */
  readonly os: string;
  readonly osparams: Readonly<Record<string, string>>;
  /** The values of private and secret parameters. They are redacted from the scripts' output. */
  readonly hidden?: readonly string[];
  readonly hypervisor: string;
  readonly disk_sizes_mib: readonly number[];
  readonly beparams: Readonly<Record<string, unknown>>;
  readonly primary_node: string;
  readonly secondary_nodes: readonly string[];
  /** The name of each disk, or null for a disk without a name. */
  readonly disk_names: readonly (string | null)[];
  /** For each NIC, the gateways of its network that must not become the guest's default route. */
  readonly no_route?: readonly (readonly ('gateway' | 'gateway6')[])[];
  /** When the instance was created (`ctime`) and last changed (`mtime`). */
  readonly ctime: number;
  readonly mtime: number;
  readonly reinstall: boolean;
  /** If true, a variant is accepted even if the definition does not list it. */
  readonly force_variant?: boolean;
  readonly log_file: string;
  readonly timeout_ms: number;
  /**
   * Registers the script that gets the disks for fencing, by its PID. The script does not start until the
   * promise resolves, and never starts if it rejects.
   */
  readonly admit?: ((pid: number) => Promise<void>) | undefined;
  /** Runs when the disks are open on this host, before the script. */
  readonly opened?: (() => Promise<void>) | undefined;
}

/** An installation by a helper guest. */
export interface HelperRun extends OsRun {
  /** The visibility of each parameter in `osparams` that is not public. */
  readonly visibility: Readonly<Record<string, 'private' | 'secret'>>;
  /** The UUID of the NIC through which the helper reaches the metadata service. */
  readonly nic: string;
}

/** The handle of an installation that the metadata service is offering to one helper guest. */
export interface Installation {
  /**
   * Returns whether the helper has fetched the installation script.
   * @throws DriverError if the metadata service has failed
   */
  isFetched(): boolean;
  close(): void;
}

/** Where the output of an export script goes. */
export interface DumpSink {
  /** Called when the script announces the expected size of its output. */
  expect(size_bytes: number): void;
  /** Consumes the script's output. The dump is valid only if the script also succeeds. */
  take(dump: AsyncIterable<Uint8Array>): Promise<void>;
}

export interface OsDriver {
  /**
   * Verifies the OS parameters on this host, and then serves them and the definition to the helper guest of
   * `run`, until the returned installation is closed.
   */
  offer(run: HelperRun, signal: AbortSignal): Promise<Installation>;
  list(): Promise<readonly OsDefinition[]>;
  /**
   * Runs the `create` script. If that fails, the error has the last lines of its log. `onLine` receives each
   * line of output as it is printed.
   */
  create(run: OsRun, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /**
   * Runs the `rename` script, which sets the instance's new name, that of `run`, in the installed system.
   * Otherwise it is like {@link create}.
   */
  rename(run: OsRun, old_name: string, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Runs `export` for the disk with this index. It gets read-only loop devices where that is possible. */
  exportDisk(run: OsRun, index: number, sink: DumpSink, signal: AbortSignal): Promise<void>;
  /** Runs `import` for the disk with this index. */
  importDisk(run: OsRun, index: number, dump: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
}
