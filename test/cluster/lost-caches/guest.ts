/**
 * Builds guest.c and talks to it. Unlike `qemu-io`, a guest can wait for its disk without blocking QEMU's
 * monitor.
 */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Answer, checksum, decodeAnswer } from '../../../cli/burnin/guest/protocol.ts';
import { packageRoot } from '../../../cli/lab/host.ts';
import { compileGuest } from '../../../scripts/burnin-guest.ts';
import { patience_ms, waitUntil } from '../support.ts';

export const block_bytes = 4096;
export const disk_mib = 16;
export const disk_blocks: number = (disk_mib << 20) / block_bytes;
/** The guest's program lies before this block. */
export const first_block = 16;

const virtio_types = { write: 1, flush: 4, discard: 11, zero: 13 } as const;

export interface Request {
  readonly type: keyof typeof virtio_types;
  readonly first: number;
  /** At most 64 blocks. */
  readonly count: number;
}

export interface Batch {
  /**
   * The batch's number, counted from 1. A written block begins with the batch number and the block number,
   * and ends with the batch number.
   */
  readonly number: number;
  readonly fua: boolean;
  /** At most five requests, which are in flight at the same time. */
  readonly requests: readonly Request[];
}

export interface Completion {
  /** The guest has booted since the previous batch. */
  readonly booted: boolean;
  /** The writes had FUA, or the disk has no cache. */
  readonly durable: boolean;
}

export function guestProgram(): Buffer {
  const drivers = ['boot.S', 'machine.c', 'pattern.c', 'serial.c', 'virtio.c'];
  return compileGuest([
    join(import.meta.dirname, 'guest.c'),
    ...drivers.map((name) => join(packageRoot(), 'cli/burnin/guest/source', name)),
  ]);
}

function encode({ number, fua, requests }: Batch): string {
  const values = requests.map(({ type, first, count }) => (virtio_types[type] << 24) | (count << 16) | first);
  const words = [number, Number(fua), ...values, 0, 0, 0, 0, 0].slice(0, 7);
  return `?${[...words, checksum(words)].map((word) => word.toString(16)).join(' ')}\n`;
}

export class GuestConsole {
  readonly #paths: readonly string[];
  readonly #sockets = new Map<string, Socket>();
  readonly #answers = new EventEmitter();
  #closed = false;
  #boot = 0;

  /** @param paths The socket of the guest's serial port on each host where it may run. */
  constructor(paths: readonly string[]) {
    this.#paths = paths;
  }

  /**
   * Repeats the batch until the guest answers, even if it migrates or restarts. Each boot runs a batch at
   * most once.
   */
  async run(batch: Batch): Promise<Completion> {
    const attempt = async (): Promise<Answer | undefined> => {
      assert.ok(!this.#closed, 'the console is closed');
      for (const path of this.#paths) this.#socket(path).write(encode(batch));
      const signal = AbortSignal.timeout(300);
      return (await once(this.#answers, `${batch.number}`, { signal }).catch(() => []))[0];
    };
    const what = `an answer to ${JSON.stringify(batch)} at ${this.#paths.join(' or ')}`;
    const { kind, values } = await waitUntil(attempt, what, 2 * patience_ms, 0);
    assert.equal(kind, 'done', `the guest reported an I/O error in ${what}`);
    const completion = { booted: values[0] !== this.#boot, durable: values[1] === 1 };
    this.#boot = values[0];
    return completion;
  }

  close(): void {
    this.#closed = true;
    for (const socket of this.#sockets.values()) socket.destroy();
  }

  #socket(path: string): Socket {
    const known = this.#sockets.get(path);
    if (known?.writable) return known;
    const socket = connect(path).on('error', () => undefined);
    this.#sockets.set(path, socket);
    createInterface(socket)
      .on('error', () => undefined)
      .on('line', (line) => {
        const answer = decodeAnswer(line);
        if (answer) this.#answers.emit(`${answer.tag}`, answer);
      });
    return socket;
  }
}
