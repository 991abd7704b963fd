/**
 * Listening unix sockets that outlive the process that made them: who connects while it is dead waits there, and is not
 * refused. It sends each over Node's channel to its parent; the next process of its name gets them as `--fd N=PATH`. The keeper
 * has bare handles, and so never accepts a connection.
 */
import { statSync } from 'node:fs';

interface Handle {
  readonly fd: number;
  close(): void;
}

/** As many as a gate has disks. */
const max_sockets = 1024;
/** After input, output, errors and the channel. */
const first_fd = 4;

/** Those of one name. */
export class HeldSockets {
  readonly #held = new Map<string, { readonly inode: number; readonly handle: Handle }>();

  /** Takes what came over the channel. @throws Error when that is no socket, or one too many */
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

  /** What a new process gets after its three usual descriptors, and after its arguments. */
  inheritance(): { readonly stdio: readonly ('ipc' | number)[]; readonly argv: readonly string[] } {
    this.#prune();
    return {
      stdio: ['ipc', ...[...this.#held.values()].map(({ handle }) => handle.fd)],
      argv: [...this.#held.keys()].flatMap((path, at) => ['--fd', `${first_fd + at}=${path}`]),
    };
  }

  /** Nobody can reach a socket whose path is gone, or another one's: whoever listened on it would wait for ever. */
  #prune(): void {
    for (const [path, { inode, handle }] of this.#held) {
      if (statSync(path, { throwIfNoEntry: false })?.ino === inode) continue;
      handle.close();
      this.#held.delete(path);
    }
  }
}
