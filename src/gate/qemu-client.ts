/**
 * QEMU's NBD connection to the disk gate, the process that replicates the writes of mirrored disks. Until the
 * gate sends its greeting, QEMU simply waits, and the gate can still decide how to serve it. After the
 * greeting, the gate must close the connection to change that. Every protocol violation is reported, and
 * nothing is written to a connection that was dropped.
 */
import type { Socket } from 'node:net';
import { ErrorAnswers } from '../drivers/mirror/gate/error-answers.ts';
import { type ServedExport, ServerHandshake } from '../drivers/mirror/gate/server-handshake.ts';
import { forward } from './sockets.ts';

export class QemuClient {
  readonly socket: Socket;
  readonly #onFault: (reason: string) => void;
  #onData: (chunk: Buffer) => void;
  #greeted = false;
  #dropped = false;
  #forwards_flushes = false;

  /** @param onFault is called on a protocol violation, and must drop the connection */
  constructor(socket: Socket, onFault: (reason: string) => void) {
    this.socket = socket;
    this.#onFault = (reason) => onFault(`QEMU: ${reason}`);
    this.#onData = () => this.#onFault('bytes before the greeting');
    socket.on('data', (chunk: Buffer) => {
      if (!this.#dropped) this.#onData(chunk);
    });
  }

  get greeted(): boolean {
    return this.#greeted;
  }

  /** Whether the gate has closed the connection, in which case QEMU will reconnect. */
  get dropped(): boolean {
    return this.#dropped;
  }

  /** Whether QEMU has declared in the handshake that it sends the guest's flushes to the gate. */
  get forwards_flushes(): boolean {
    return this.#forwards_flushes;
  }

  drop(): void {
    this.#dropped = true;
    this.socket.destroy();
  }

  /** Performs the NBD handshake. @param then is called when it is complete and requests follow */
  greet(served: ServedExport, then: () => void): void {
    const handshake = new ServerHandshake(served);
    this.#greeted = true;
    this.#onData = (chunk) => {
      try {
        const { send, end } = handshake.push(chunk);
        this.#forwards_flushes = handshake.forwards_flushes;
        this.socket.write(send);
        if (end === 'abort') this.socket.end();
        if (end === 'go') then();
      } catch (error) {
        this.#onFault((error as Error).message);
      }
    };
    this.socket.write(ServerHandshake.greeting());
  }

  /** @param onRequests receives all bytes after the handshake, and returns a protocol error or null */
  relay(onRequests: (chunk: Buffer) => Error | null): void {
    this.#onData = (chunk) => {
      const fault = onRequests(chunk);
      if (fault !== null) this.#onFault(fault.message);
    };
  }

  /**
   * Answers QEMU's requests with errors from now on.
   * @param onAnswers is called with the number of requests that were answered with EIO
   */
  answerErrors(onAnswers: (count: number) => void): void {
    const answers = new ErrorAnswers();
    this.socket.on('drain', () => this.socket.resume());
    this.relay((chunk) => {
      const replies = answers.push(chunk);
      forward(replies, this.socket, this.socket);
      onAnswers(replies.filter((reply) => reply.readUInt32BE(4) !== 0).length);
      return answers.fault;
    });
  }
}
