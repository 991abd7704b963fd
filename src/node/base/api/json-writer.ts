/**
 * Writes lines of JSON to a client, so that neither a large value nor a slow reader costs much time or
 * memory.
 */
import type { Writable } from 'node:stream';
import type { Env } from '../../../runtime/env.ts';
import { createQueue } from '../../../runtime/turns.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { isSmall, piece_bytes } from './paced.ts';
import type { Pace } from './request-scheduler.ts';

/**
 * A client is disconnected if more than `max_unread_bytes` are queued for it, or if it reads nothing of a
 * large answer for `read_timeout_ms`.
 */
export const max_unread_bytes = 16 * bytes_per_mib;
const read_timeout_ms = 60_000;

const isWhole = (value: unknown): boolean =>
  typeof value !== 'object' || value === null || 'toJSON' in value || isSmall(value);

/** Yields the same text as `JSON.stringify`, in pieces. */
export function* jsonPieces(value: unknown): Generator<string, void, void> {
  if (isWhole(value)) yield JSON.stringify(value) ?? 'null';
  else if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at += 1) {
      yield at === 0 ? '[' : ',';
      yield* jsonPieces(value[at]);
    }
    yield ']';
  } else {
    let separator = '';
    yield '{';
    for (const [key, item] of Object.entries(value as object)) {
      if (item === undefined || typeof item === 'function' || typeof item === 'symbol') continue;
      yield `${separator}${JSON.stringify(key)}:`;
      yield* jsonPieces(item);
      separator = ',';
    }
    yield '}';
  }
}

export class JsonWriter {
  readonly #out: Writable;
  readonly #env: Pick<Env, 'after'>;
  readonly #large_values = createQueue();
  #is_in_line = false;
  /** Lines that must wait until the current large line is complete. */
  #backlog = '';

  constructor(out: Writable, env: Pick<Env, 'after'>) {
    this.#out = out;
    this.#env = env;
  }

  /**
   * Writes a value in one piece, or an empty line if there is no value. Does nothing if the client has
   * disconnected.
   */
  send(value?: unknown): void {
    const out = this.#out;
    if (out.destroyed || out.writableEnded) return;
    const line = `${JSON.stringify(value) ?? ''}\n`;
    if (this.#is_in_line) this.#backlog += line;
    else out.write(line);
    if (out.writableLength + this.#backlog.length > max_unread_bytes) out.destroy();
  }

  /**
   * Writes a value of any size, as fast as the client reads. If it rejects, the connection has been ended.
   */
  async sendPaced(value: unknown, pace: Pace): Promise<void> {
    if (isSmall(value)) return this.send(value);
    return this.#large_values.take(() => this.#writeLine(value, pace));
  }

  async #writeLine(value: unknown, pace: Pace): Promise<void> {
    this.#is_in_line = true;
    try {
      let text = '';
      await pace();
      for (const piece of jsonPieces(value)) {
        text += piece;
        if (text.length < piece_bytes) continue;
        await this.#write(text);
        text = '';
        await pace();
      }
      if (!this.#out.writableEnded) this.#out.write(`${text}\n${this.#backlog}`);
    } catch (error) {
      // The line is incomplete, so nothing valid can be sent on this connection any more.
      this.#out.destroy();
      throw error;
    } finally {
      this.#is_in_line = false;
      this.#backlog = '';
    }
  }

  async #write(text: string): Promise<void> {
    const out = this.#out;
    if (out.destroyed || out.writableEnded) throw new Error('the client disconnected');
    if (out.write(text)) return;
    await new Promise<void>((resolve) => {
      // The timeout is also needed because a pipelined HTTP response emits no `close` event before it has
      // been given its socket.
      const cancel = this.#env.after(read_timeout_ms, () => {
        out.destroy();
        done();
      });
      const done = (): void => {
        cancel();
        out.off('drain', done).off('close', done);
        resolve();
      };
      out.on('drain', done).on('close', done);
    });
  }
}
