/** The driver interface for running commands on hosts and copying files to them. */

/** A piece of a file on its way to another host; `end`: the last one, and what the file is to be. */
export interface FilePart {
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly end: { readonly mode: number; readonly mtime_s: number } | null;
}

export interface CommandDriver {
  /**
   * Runs a command line in a shell. A status other than 0 is a result; rejects when it had none (killed, too
   * long).
   */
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
