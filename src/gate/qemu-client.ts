/**
 * QEMU's connection to a disk's socket. Before it is greeted it waits, and may be kept waiting for anything; from the
 * greeting on a change of mind means to drop it. Guarantees: whatever it says that it must not is reported, and once it
 * is dropped nothing more is written to it.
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

  /** @param onFault the client is to be dropped. */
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

  /** By us: QEMU will be back. */
  get dropped(): boolean {
    return this.#dropped;
  }

  drop(): void {
    this.#dropped = true;
    this.socket.destroy();
  }

  /** Goes through the handshake. @param then requests follow. */
  greet(served: ServedExport, then: () => void): void {
    const handshake = new ServerHandshake(served);
    this.#greeted = true;
    this.#onData = (chunk) => {
      try {
        const { send, end } = handshake.push(chunk);
        this.socket.write(send);
        if (end === 'abort') this.socket.end();
        if (end === 'go') then();
      } catch (error) {
        this.#onFault((error as Error).message);
      }
    };
    this.socket.write(ServerHandshake.greeting());
  }

  /** @param onRequests takes what comes after the handshake; answers with what is wrong with it, or null. */
  relay(onRequests: (chunk: Buffer) => Error | null): void {
    this.#onData = (chunk) => {
      const fault = onRequests(chunk);
      if (fault !== null) this.#onFault(fault.message);
    };
  }

  /** @param onAnswers is told how many requests were answered with EIO. */
  answerErrors(onAnswers: (count: number) => void): void {
    const answers = new ErrorAnswers();
    this.socket.on('drain', () => this.socket.resume());
    this.relay((chunk) => {
      const replies = answers.push(chunk);
      forward(replies, this.socket, this.socket);
      onAnswers(replies.length);
      return answers.fault;
    });
  }
}
