/** What the import needs to know about another hypervisor (docs/internals/import.md). */

import type { OvfMachine } from '../ovf/descriptor.ts';

/** A guest cannot be imported. The message is worded to follow "cannot import NAME:". */
export class ImportError extends Error {
  /** What the user can do about it, or ''. */
  readonly hint: string;

  constructor(message: string, hint = '') {
    super(message);
    this.hint = hint;
  }
}

export type Argv = readonly string[];

export interface SourceFile {
  /** The absolute path, with all symbolic links resolved. */
  readonly path: string;
  readonly size_bytes: number;
  /** Changes whenever the file does. It is null for a block device, which does not record its changes. */
  readonly stamp: string | null;
  /** For a block device, the kernel's counts of written and discarded sectors. A reboot resets them. */
  readonly writes?: string;
}

/** The machine that has the guests: this one, or one that is reached by SSH. */
export interface SourceHost {
  /** The SSH destination, or null for this machine. */
  readonly destination: string | null;
  /** Yields a program's output. No shell interprets the arguments. @throws ImportError if it fails */
  stream(argv: Argv, idle_timeout_ms?: number): AsyncGenerator<Buffer, void>;
  /** Returns a program's output as text. @throws ImportError if it fails or prints more than 16 MiB */
  run(argv: Argv, idle_timeout_ms?: number): Promise<string>;
  /** Like `run`, but returns null if the program is missing or fails. A broken connection still throws. */
  attempt(argv: Argv): Promise<string | null>;
  /** Returns null if nothing is there. @throws ImportError unless it is a regular file or a block device */
  file(path: string): Promise<SourceFile | null>;
  /** Returns the first bytes of a file, or all of them if it is shorter. */
  head(file: SourceFile, length: number): Promise<Buffer>;
  /** Returns a text file, decoded by `decodeText`. @throws ImportError if it is missing or above 4 MiB */
  text(path: string): Promise<string>;
}

/** A part of a VMDK image, as its descriptor lists it. */
export interface VmdkExtent {
  readonly type: 'FLAT' | 'VMFS' | 'SPARSE' | 'VMFSSPARSE' | 'SESPARSE';
  readonly sectors: number;
  /** Where the data begins in a file of the type FLAT. */
  readonly offset_sectors: number;
  readonly file: SourceFile;
}

/** One image of a chain. Its format is never guessed, because a guest can write any header to a raw disk. */
export type Layer =
  | { readonly format: 'raw' | 'qcow2'; readonly file: SourceFile }
  | { readonly format: 'vmdk'; readonly extents: readonly VmdkExtent[] };

/** The current state of a disk, with the size that the guest sees. */
export type DiskContent = { readonly size_bytes: number } & (
  | { readonly kind: 'chain' /** The newest layer comes first. */; readonly layers: readonly Layer[] }
  /** A program on the source prints the raw content. Such a copy cannot be continued. */
  | { readonly kind: 'program'; readonly argv: Argv }
  /** The guest's `archive` has the content under this name. */
  | { readonly kind: 'archived'; readonly name: string }
);

export interface ArchivedPiece {
  readonly name: string;
  readonly offset: number;
  readonly bytes: Buffer;
}

export interface GuestContent {
  /** One entry for each of the machine's disks, in their order. */
  readonly disks: readonly DiskContent[];
  /** An OVMF variable store of the 4 MiB build, which may be padded. Any other kind is left out. */
  readonly uefi_variables?: DiskContent;
  /** The unencrypted state of a TPM 2.0 of swtpm: `tpm2-00.permall`, or the file of its linear back end. */
  readonly tpm_state?: DiskContent;
  /** Yields the data of all archived disks in any order. It throws if the archive is damaged or truncated. */
  archive?(): AsyncIterable<ArchivedPiece>;
}

/** A change on the source, and the command that reverses it. */
export interface Change {
  readonly argv: Argv;
  readonly undo: Argv;
}

export interface SourceGuest {
  /** Each disk has its size here, and null as its `file`. */
  readonly machine: OvfMachine;
  readonly content: GuestContent;
  /**
   * Makes volumes readable that the source has deactivated. These changes last only for the copy, and the
   * guest is described again after them.
   */
  readonly activations?: readonly Change[];
}

/** A reason why the guest is in use on the source, or could start there by itself. */
export interface Obstacle {
  /** A sentence such as "it starts automatically with its host". */
  readonly reason: string;
  /** What `--shutdown` does about it. It is null if only the user can help, as with a suspended guest. */
  readonly remedy: Change | null;
}

export interface GuestState {
  /** In the order in which they are removed, so the shutdown comes last. A remedy may take effect later. */
  readonly obstacles: readonly Obstacle[];
  /** Says why the state cannot be known, so that the user must confirm it. Otherwise it is null. */
  readonly unknown: string | null;
}

/** None of these methods changes the source. */
export interface GuestSource {
  /** Whether the source is one file with one guest, so that the user need not name the guest. */
  readonly is_single: boolean;
  /** Returns the names or numbers by which the user chooses guests, also of those that will be refused. */
  list(): Promise<readonly string[]>;
  /**
   * Works for a running guest too. The result must be equal each time while a stopped guest is unchanged.
   * @throws ImportError with the cause, if the guest is unknown or cannot be imported
   */
  describe(id: string): Promise<SourceGuest>;
  state(id: string): Promise<GuestState>;
}

export interface SourceRequest {
  readonly host: SourceHost;
  /** The absolute path of a file or directory on the host, or null for the host's own hypervisor. */
  readonly path: string | null;
  /** The resolved directories of `--allow-path`, which count as the guest's storage too. */
  readonly allowed: readonly string[];
}

export type OpenSource = (request: SourceRequest) => Promise<GuestSource>;
