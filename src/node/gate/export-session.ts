/**
 * One connection from the primary's gate to the local export. Guarantees: once `cut` says `true`, nothing that came over
 * this connection can reach the disk any more. What the export has begun to carry out cannot be called back, so its
 * answers are waited for; a request that came in part only dies with the connection.
 */
import { connect, type Socket } from 'node:net';
import { SumTeller } from '../../drivers/mirror/gate/checksums.ts';
import { ClientHandshake } from '../../drivers/mirror/gate/client-handshake.ts';
import { TransmissionGuard } from '../../drivers/mirror/gate/transmission-guard.ts';
import { gate_limits } from './limits.ts';
import { forward, resumeOnDrain } from './sockets.ts';

export interface OpenExport {
  /** Paused; requests may follow. */
  readonly socket: Socket;
  readonly size_bytes: number;
}

/** Connects and asks for the export. Rejects with what is wrong with it; a time limit is the caller's. */
export async function openExport(at: {
  readonly socket: string;
  readonly name: string;
}): Promise<OpenExport> {
  const socket = connect(at.socket);
  try {
    const size_bytes = await new Promise<number>((resolve, reject) => {
      const handshake = new ClientHandshake(at.name);
      socket.on('error', reject);
      socket.once('close', () => reject(new Error('the export closed the connection')));
      socket.setTimeout(gate_limits.export_timeout_ms, () =>
        reject(new Error(`no answer within ${gate_limits.export_timeout_ms / 1000} s`)),
      );
      socket.on('data', (chunk: Buffer) => {
        try {
          const step = handshake.push(chunk);
          socket.write(step.send);
          if (step.size_bytes !== null) resolve(step.size_bytes);
        } catch (error) {
          reject(error as Error);
        }
      });
    });
    socket.setTimeout(0).removeAllListeners('data').pause();
    return { socket, size_bytes };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

export class ExportSession {
  readonly epoch: number;
  readonly #link: Socket;
  readonly #socket: Socket;
  readonly #guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'pass' });
  readonly #onCut: (reason: string, in_flight: number) => void;
  readonly #ended = Promise.withResolvers<boolean>();
  #cut_reason: string | null = null;
  #bytes_received = 0;

  /** @param onCut the session is of no use any more. */
  constructor(
    epoch: number,
    link: Socket,
    opened: OpenExport,
    onCut: (reason: string, in_flight: number) => void,
  ) {
    this.epoch = epoch;
    this.#link = link;
    this.#socket = opened.socket;
    this.#onCut = onCut;
    const socket = this.#socket;
    const sums = new SumTeller();
    link.on('data', (chunk: Buffer) => {
      if (this.#cut_reason !== null) return;
      this.#bytes_received += chunk.length;
      forward(sums.requests.push(this.#guard.requests(chunk)), link, socket);
      this.#checkFault('primary');
    });
    socket.on('data', (chunk: Buffer) => {
      const replies = this.#guard.replies(chunk);
      if (this.#cut_reason === null) forward(sums.replies.push(replies), socket, link);
      this.#checkFault('export');
      this.#endIfSettled();
    });
    link.on('close', () => void this.cut('the primary closed the connection'));
    socket.on('close', () => {
      this.#ended.resolve(this.#guard.settled);
      void this.cut('the export closed the connection');
    });
    resumeOnDrain(link, socket);
    socket.resume();
    link.resume();
  }

  get in_flight(): number {
    return this.#guard.in_flight;
  }

  get bytes_received(): number {
    return this.#bytes_received;
  }

  /** The export has answered an error. */
  get failed(): boolean {
    return this.#guard.passed_error;
  }

  get alive(): boolean {
    return this.#cut_reason === null;
  }

  /**
   * Takes nothing more from the primary. Resolves with whether all that the export had got was answered; false: it hung
   * up before, and may still carry something out. As long as it does neither, this does not resolve.
   */
  cut(reason: string): Promise<boolean> {
    if (this.#cut_reason === null) {
      this.#cut_reason = reason;
      this.#onCut(reason, this.#guard.in_flight);
      this.#link.destroy();
      // It may have been stopped for a link that reads no more.
      this.#socket.resume();
      this.#endIfSettled();
    }
    return this.#ended.promise;
  }

  /** The export is known to be gone: nothing is waited for. */
  abandon(reason: string): void {
    void this.cut(reason);
    this.#socket.destroy();
    this.#ended.resolve(true);
  }

  #checkFault(who: string): void {
    if (this.#guard.fault !== null) void this.cut(`${who}: ${this.#guard.fault.message}`);
  }

  /** Our end is closed only now: an export that is hung up on answers nothing, and carries on all the same. */
  #endIfSettled(): void {
    if (this.#cut_reason !== null && this.#guard.settled) this.#socket.destroy();
  }
}
