/**
 * A stand-in for one of QEMU's connections for flushes. Like QEMU, it always uses the same handle, and
 * accepts an answer that has arrived before its request.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { ClientHandshake } from '../../drivers/mirror/gate/client-handshake.ts';
import { request } from '../../drivers/mirror/gate/testing/nbd-bytes.ts';

const reply_bytes = 16;
const nextChunk = async (socket: Socket): Promise<Buffer> =>
  (await once(socket, 'data', { signal: AbortSignal.timeout(30_000) }))[0];

export class FlushClient {
  readonly #socket: Socket;
  early_answers = 0;

  private constructor(socket: Socket) {
    this.#socket = socket.on('data', ({ length }) => {
      this.early_answers += length / reply_bytes;
    });
  }

  static async open(t: TestContext, path: string, name: string): Promise<FlushClient> {
    const socket = connect(path).on('error', () => undefined);
    t.after(() => socket.destroy());
    for (const handshake = new ClientHandshake(name); ;) {
      const { send, size_bytes } = handshake.push(await nextChunk(socket));
      socket.write(send);
      if (size_bytes !== null) return new FlushClient(socket);
    }
  }

  get is_closed(): boolean {
    return this.#socket.destroyed;
  }

  async flush(): Promise<void> {
    this.#socket.write(request({ type: 'flush', handle: 1n }));
    this.early_answers -= 1;
    while (this.early_answers < 0) await nextChunk(this.#socket);
  }
}
