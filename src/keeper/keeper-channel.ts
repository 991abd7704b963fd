/**
 * The node agent's end of the pipe to its keeper, the supervisor process that starts and fences guests.
 * Messages leave in the order of the calls, so the keeper never handles a request before an update that
 * preceded it, such as a lease renewal. Every request ends with an answer, a timeout or the closing of the
 * pipe.
 */

import type { Duplex } from 'node:stream';
import { DriverError } from '../drivers/types.ts';
import { receivedInfo } from '../errors/received.ts';
import { encodeLine, LineReader } from '../runtime/json-lines.ts';
import type { KeeperInput, KeeperOutput } from './keeper-protocol.ts';

/** A message of the keeper that is not the answer to a request. */
export type KeeperEvent = Exclude<KeeperOutput, { type: 'reply' }>;

interface Request {
  resolve(value: unknown): void;
  reject(error: Error): void;
  readonly timer: NodeJS.Timeout;
}

const max_requests = 4096;

export class KeeperChannel {
  readonly #stream: Duplex;
  readonly #pending = new Map<number, Request>();
  readonly #closed_handlers: ((reason: string) => void)[] = [];
  #next_id = 1;
  #beat: NodeJS.Timeout | undefined;
  #closed_reason: string | null = null;

  constructor(stream: Duplex, onEvent: (event: KeeperEvent) => void) {
    this.#stream = stream;
    const reader = new LineReader((line) => {
      const message = line as unknown as KeeperOutput;
      if (message.type === 'reply') this.#onReply(message);
      else onEvent(message);
    });
    stream.on('data', (chunk: Uint8Array) => {
      try {
        reader.push(chunk);
      } catch (error) {
        this.close(`the keeper sent an invalid message: ${(error as Error).message}`);
      }
    });
    stream.on('error', (error) => this.close(`pipe to the keeper: ${error.message}`));
    stream.on('end', () => this.close('the keeper is gone'));
    stream.on('close', () => this.close('the keeper is gone'));
  }

  send(line: KeeperInput): void {
    if (!this.is_open) return;
    this.#stream.write(encodeLine(line));
    this.#beat?.refresh();
  }

  get is_open(): boolean {
    return this.#closed_reason === null;
  }

  /** Sends a heartbeat whenever no other message was sent for `beat_ms`. */
  beatWhenSilent(beat_ms: number): void {
    this.#beat = setTimeout(() => this.send({ type: 'beat' }), beat_ms);
  }

  request(build: (id: number) => KeeperInput, timeout_ms: number): Promise<unknown> {
    if (this.#closed_reason !== null) return Promise.reject(new DriverError('failed', this.#closed_reason));
    if (this.#pending.size >= max_requests)
      return Promise.reject(
        new DriverError('failed', `${max_requests} requests are already waiting for the keeper`),
      );
    const id = this.#next_id++;
    const line = build(id);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#pending.delete(id);
        reject(
          new DriverError(
            'timeout',
            `the keeper did not answer the ${line.type} request within ${timeout_ms / 1000} s`,
          ),
        );
      }, timeout_ms);
      this.#pending.set(id, { resolve, reject, timer });
      this.send(line);
    });
  }

  #onReply(reply: Extract<KeeperOutput, { type: 'reply' }>): void {
    const waiting = this.#pending.get(reply.id);
    if (waiting === undefined) return;
    this.#pending.delete(reply.id);
    clearTimeout(waiting.timer);
    if (reply.ok) waiting.resolve(reply.value);
    else waiting.reject(new DriverError('failed', reply.error, '', receivedInfo(reply.info, reply.error)));
  }

  /** Calls the handler at once if the channel is closed already. */
  onClosed(handler: (reason: string) => void): void {
    this.#closed_handlers.push(handler);
    if (this.#closed_reason !== null) handler(this.#closed_reason);
  }

  close(reason: string): void {
    if (this.#closed_reason !== null) return;
    this.#closed_reason = reason;
    clearTimeout(this.#beat);
    for (const { reject, timer } of this.#pending.values()) {
      clearTimeout(timer);
      reject(new DriverError('failed', reason));
    }
    this.#pending.clear();
    this.#stream.destroy();
    for (const handler of this.#closed_handlers) handler(reason);
  }
}
