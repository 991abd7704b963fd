/** The driver interface for running commands on hosts and copying files to them. */

/**
 * A part of a file that is being copied to another host. `end` is null except in the last part, where it
 * gives the file's mode and modification time.
 */
export interface FilePart {
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly end: { readonly mode: number; readonly mtime_s: number } | null;
}

export interface CommandDriver {
  /**
   * Runs a command line in a shell. A nonzero exit status is returned as a result. The call rejects if there
   * is no status, because the command was killed or timed out.
   */
  shell(
    command: string,
    timeout_ms: number,
    signal: AbortSignal,
  ): Promise<{ readonly code: number; readonly output: string }>;
  /**
   * Runs a program from this host's directory of restricted commands, without arguments, and resolves with
   * its output.
   * @throws DriverError `invalid` if there is no such command, or if somebody other than root could have
   * changed it
   */
  restricted(name: string, signal: AbortSignal): Promise<string>;
  readPart(path: string, offset: number): Promise<FilePart>;
  /**
   * Writes one part of a file. The parts must arrive in order, starting with the first. The file appears,
   * complete and synced, once the last part is written.
   */
  writePart(part: FilePart): Promise<void>;
}
