/**
 * Lets the keeper, the host's supervisor process, keep the listening Unix sockets of a child open while that
 * child restarts. Clients then wait and are not refused. The child sends each socket to the keeper over
 * Node's IPC channel. The next process with the same name inherits them, with the arguments `--fd N=PATH`.
 * The keeper has only raw handles, so it never accepts a connection.
 */
import { statSync } from 'node:fs';

interface Handle {
  readonly fd: number;
  close(): void;
}

/** The disk gate, which serves mirrored disks, needs two sockets for each of at most 1024 disks. */
const max_sockets = 2048;
/** Descriptors 0 to 3 are standard input, output, error and the IPC channel. */
const first_fd = 4;

/** The sockets that are kept open for one process name. */
export class HeldSockets {
  readonly #held = new Map<string, { readonly inode: number; readonly handle: Handle }>();

  /**
   * Keeps a socket that the child has sent.
   * @throws Error if the message has no socket, or the limit is reached
   */
  take(message: unknown, sent: unknown): void {
    const { path, inode } = (message ?? {}) as Record<string, unknown>;
    const handle = sent as Handle | undefined;
    this.#prune();
    const has_room = this.#held.size < max_sockets;
    if (typeof path !== 'string' || typeof inode !== 'number' || handle?.fd === undefined || !has_room) {
      handle?.close();
      throw new Error(
        `${JSON.stringify(message)}: expected path, inode and handle of one of ${max_sockets} sockets at most`,
      );
    }
    this.#held.get(path)?.handle.close();
    this.#held.set(path, { inode, handle });
  }

  /** Returns what to append to a new process's three standard descriptors and to its arguments. */
  inheritance(): { readonly stdio: readonly ('ipc' | number)[]; readonly argv: readonly string[] } {
    this.#prune();
    return {
      stdio: ['ipc', ...[...this.#held.values()].map(({ handle }) => handle.fd)],
      argv: [...this.#held.keys()].flatMap((path, at) => ['--fd', `${first_fd + at}=${path}`]),
    };
  }

  /**
   * Closes sockets whose file was removed or replaced. No client can reach them, so a listener would wait
   * forever.
   */
  #prune(): void {
    for (const [path, { inode, handle }] of this.#held) {
      if (statSync(path, { throwIfNoEntry: false })?.ino === inode) continue;
      handle.close();
      this.#held.delete(path);
    }
  }
}
