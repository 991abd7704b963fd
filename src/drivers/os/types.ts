/** The driver interface for OS definitions. */

import type { GuestSpec } from '../hypervisor/types.ts';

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
  /** For each NIC, the gateways of its network that must not become the guest's default route. */
  readonly no_route?: readonly (readonly ('gateway' | 'gateway6')[])[];
  /** When the instance was made, and last changed. */
  readonly ctime: number;
  readonly mtime: number;
  readonly reinstall: boolean;
  /** The definition need not list the variant. */
  readonly force_variant?: boolean;
  readonly log_file: string;
  readonly timeout_ms: number;
  /**
   * The script that is given the disks waits, as this process, until that resolves; if it rejects, it never
   * begins.
   */
  readonly admit?: ((pid: number) => Promise<void>) | undefined;
  /** Runs when the disks are open on this host, before the script. */
  readonly opened?: (() => Promise<void>) | undefined;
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

/** Where the output of an export script goes. */
export interface DumpSink {
  /** The script has predicted the size of its output. */
  expect(size_bytes: number): void;
  /** The dump is valid only if the script then succeeds. */
  take(dump: AsyncIterable<Uint8Array>): Promise<void>;
}

export interface OsDriver {
  /**
   * Has the parameters verified here, then serves them and the definition to the helper guest of `run`, until
   * that is closed.
   */
  offer(run: HelperRun, signal: AbortSignal): Promise<Installation>;
  list(): Promise<readonly OsDefinition[]>;
  /** Runs `create`; rejects with the last lines of its log. `onLine` sees its output as it comes. */
  create(run: OsRun, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /**
   * Runs `rename`, which tells what is installed its new name, that of `run`. Otherwise like {@link create}.
   */
  rename(run: OsRun, old_name: string, onLine: (line: string) => void, signal: AbortSignal): Promise<void>;
  /** Runs `export` for the disk with this index. It gets read-only loop devices where that is possible. */
  exportDisk(run: OsRun, index: number, sink: DumpSink, signal: AbortSignal): Promise<void>;
  /** Runs `import` for the disk with this index. */
  importDisk(run: OsRun, index: number, dump: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
}
