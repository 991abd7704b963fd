/**
 * A running guestfish, which takes one command at a time. A random marker on both of its outputs ends each
 * answer.
 */

import { randomUUID } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { oneLine } from '../../text/escape.ts';
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';
import { guestfishWord } from './guest-names.ts';

export type Sink = (bytes: Buffer) => Promise<void> | void;
type Words = readonly [command: string, ...args: (string | Buffer)[]];

const stall_timeout_ms = 300_000;
const lifetime_ms = 7 * 86_400_000;
const max_answer_bytes = 16 << 20;
const max_error_chars = 1_000;

/** A command has failed, and guestfish can take the next one. */
export class CommandFailed extends Error {}

export class Guestfish {
  /** Resolves when the process is gone. */
  readonly ended: Promise<void>;
  readonly #stop: AbortController;
  readonly #input = new PassThrough();
  readonly #output: AsyncIterator<Buffer>;
  readonly #marker = randomUUID();
  #errors = '';
  #errors_ended = Promise.withResolvers<void>();

  /** @param stop Aborting it ends the process. It is also aborted when the process ends or hangs. */
  constructor(argv: readonly string[], stop: AbortController) {
    const output = new PassThrough();
    this.#stop = stop;
    this.#output = output[Symbol.asyncIterator]();
    const onEnd = (): void => {
      stop.abort(this.#crash());
      output.destroy();
      this.#errors_ended.resolve();
    };
    this.ended = runCommand(argv, {
      timeout_ms: lifetime_ms,
      input: this.#input,
      output,
      signal: stop.signal,
      onLine: (line) => this.#onErrorLine(line),
    }).then(onEnd, onEnd);
  }

  async stream([command, ...args]: Words, sink: Sink): Promise<void> {
    const line = [command, ...args.map(guestfishWord)].join(' ');
    this.#stop.signal.throwIfAborted();
    this.#errors = '';
    this.#errors_ended = Promise.withResolvers();
    // A leading dash makes guestfish continue after an error. The last line runs the marker as an unknown
    // command, which makes guestfish print the marker on its standard error.
    this.#input.write(`-${line}\necho ${this.#marker}\n-${this.#marker}\n`);
    const timer = setTimeout(
      () =>
        this.#stop.abort(new Error(`reading the backup made no progress for ${stall_timeout_ms / 1000} s`)),
      stall_timeout_ms,
    );
    try {
      await this.#readAnswer(sink, timer);
      await this.#errors_ended.promise;
    } catch (error) {
      this.#stop.abort(error);
    } finally {
      clearTimeout(timer);
    }
    this.#stop.signal.throwIfAborted();
    if (this.#errors !== '') throw new CommandFailed(this.#errors);
  }

  async ask(...words: Words): Promise<Buffer> {
    const chunks: Buffer[] = [];
    let size_bytes = 0;
    await this.stream(words, (bytes) => {
      size_bytes += bytes.length;
      if (size_bytes > max_answer_bytes) throw new DriverError('invalid', 'the listing is too large');
      chunks.push(bytes);
    });
    return Buffer.concat(chunks);
  }

  async #readAnswer(sink: Sink, timer: NodeJS.Timeout): Promise<void> {
    const end = Buffer.from(`${this.#marker}\n`);
    for (let tail = Buffer.alloc(0); !tail.equals(end); timer.refresh()) {
      const next = await this.#output.next();
      if (next.done) return this.ended;
      const bytes = Buffer.concat([tail, next.value]);
      tail = bytes.subarray(-end.length);
      await sink(bytes.subarray(0, -end.length));
    }
  }

  #onErrorLine(line: string): void {
    if (line.includes(this.#marker)) this.#errors_ended.resolve();
    else if (!line.startsWith('libguestfs: warning:')) {
      const text = oneLine(line.replace(/^.*?libguestfs: error: (\w+: )*/, '').trim());
      this.#errors = `${this.#errors} ${text || '-'}`.trim().slice(0, max_error_chars);
    }
  }

  #crash(): Error {
    return new Error(`guestfish ended unexpectedly${this.#errors && `: ${this.#errors}`}`);
  }
}
