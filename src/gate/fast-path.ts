/**
 * The "fast path" of the disk gate, the process that replicates the writes of mirrored disks. It hands an
 * idle connection between the primary's and the secondary's gate over to native threads (`native/`). With
 * these, the secondary caches writes until the guest flushes. The connection cannot be taken back, so it is
 * closed when the threads end.
 */
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { command, requestHeader } from '../drivers/mirror/gate/nbd-wire.ts';

export interface FastPathStatus {
  /** The total size of the write requests so far, in bytes. */
  readonly bytes: number;
  /** The number of unanswered writes. Only the primary counts this and the next three fields. */
  readonly in_flight: number;
  /** The number of writes that are not known to be synced. */
  readonly unsynced: number;
  /** How long a write or a sync has waited without progress, if one is waiting. */
  readonly waiting_ms?: number;
  readonly flush_unanswered: 0 | 1;
  /** It is 1 on the secondary if the replica has returned an I/O error. */
  readonly replica_failed: 0 | 1;
  /** The reason why the fast path has ended. */
  readonly reason: string;
}

interface Native {
  /**
   * @param fds the descriptors of the connection to the other gate, and on the primary also of QEMU's
   * connections for writes, for flushes and optionally for their announcements
   */
  start(onEnd: () => void, key: Buffer, path: string, size_bytes: number, ...fds: number[]): object;
  /**
   * Shuts down all sockets but those for flushes and announcements.
   * @param waits whether it blocks until the thread has ended
   */
  stop(thread: object, waits: boolean): void;
  status(thread: object): FastPathStatus;
  holeEnd(path: string, offset: number): Promise<number>;
}

interface StreamHandle {
  readonly fd: number;
  readStop(): void;
  readStart(): void;
}

/**
 * The message that tells the secondary to switch to the fast path. The primary sends it as its last message
 * in the gates' own TLS session.
 */
export const fast_path_request: Buffer = requestHeader(command.flush, 0x4000, 0n, 0, 0);

function load(): Native | string {
  const file = import.meta.url.endsWith('.ts') ? '../../dist/fast-path.node' : './fast-path.node';
  const module = { exports: {} };
  try {
    process.dlopen(module, fileURLToPath(new URL(file, import.meta.url)));
    return 'holeEnd' in module.exports
      ? (module.exports as Native)
      : 'it was compiled for another version of Node or Skein';
  } catch (error) {
    return (error as Error).message;
  }
}

const loaded = load();
const native = loaded as Native;
/** Why this gate has no fast path, or null if it has one. */
export const fast_path_problem: string | null = typeof loaded === 'string' ? loaded : null;

/**
 * Returns where the hole at `offset` of a sparse file ends, or `offset` if no hole is known there. It uses a
 * thread of Node's pool, and never rejects.
 */
export const holeEnd = async (path: string, offset: number): Promise<number> =>
  fast_path_problem === null && Number.isSafeInteger(offset) ? await native.holeEnd(path, offset) : offset;

/**
 * Returns the socket's internal handle. A paused socket keeps reading into its buffer, so only the handle can
 * stop Node from taking data that is meant for a native thread.
 */
const handleOf = (socket: Socket): StreamHandle | null =>
  (socket as unknown as { _handle: StreamHandle | null })._handle;

/** Whether Node holds no data of this socket. */
export const isDrained = (socket: Socket): boolean =>
  socket.readyState === 'open' && !socket.isPaused() && socket.readableLength + socket.writableLength === 0;

/** Lets Node read a connection for flushes or announcements again, after {@link FastPath.stopNow}. */
export const takeBack = (socket: Socket): void => handleOf(socket)?.readStart();

const fastPathKey = (link: TLSSocket): Buffer =>
  link.exportKeyingMaterial(32, 'EXPORTER-skein-fast-path', Buffer.alloc(0));

export class FastPath {
  readonly #thread: object;
  /**
   * It resolves when the threads have ended. On the secondary, they have then synced the replica, or failed
   * to.
   */
  readonly ended: Promise<FastPathStatus>;

  /**
   * @param path the file of unsynced ranges on the primary, and the replica on the secondary
   * @param qemu on the primary, QEMU's connections for writes, flushes and announcements
   * @throws Error if the host lacks descriptors or threads, in which case the connection must be closed
   */
  constructor(link: TLSSocket, path: string, size_bytes: number, ...qemu: readonly Socket[]) {
    const { promise, resolve } = Promise.withResolvers<void>();
    const handles = [link, ...qemu].map((socket) => handleOf(socket)!);
    this.#thread = native.start(resolve, fastPathKey(link), path, size_bytes, ...handles.map(({ fd }) => fd));
    for (const handle of handles) handle.readStop();
    this.ended = promise.then(() => this.stopNow());
  }

  get status(): FastPathStatus {
    return native.status(this.#thread);
  }

  /** Closes the connection. A write to the replica may still be running until {@link ended} resolves. */
  interrupt(): void {
    native.stop(this.#thread, false);
  }

  /** Blocks until the thread has ended. That is quick on the primary, whose thread uses no replica. */
  stopNow(): FastPathStatus {
    native.stop(this.#thread, true);
    return this.status;
  }
}
