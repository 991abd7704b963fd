/**
 * A TLS connection between two hosts that carries only the chunks of disks (docs/internals/copying.md). Its
 * key is used once, and is passed on by the caller. A request is a line of JSON. The answers come in the
 * order of the requests, each as a length and that many bytes.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { noteData } from '../storage/bulk-data.ts';
import type { ChannelAddress, ReadChannel, ServeRead } from './types.ts';

const timeout_ms = 10_000;
/** The serving end closes a connection that the reader has forgotten. */
const abandoned_ms = 60_000;
const max_waiting = 32;
const max_answer_bytes = 4 << 20;
const length_bytes = 4;
/** The lengths that stand for an answer without bytes. */
const no_bytes = -1;
const failed = -2;
const tls_options = { minVersion: 'TLSv1.3' } as const;

function answerRequests(socket: TLSSocket, serve: ServeRead): void {
  let waiting = 0;
  let sent = Promise.resolve();
  socket.setNoDelay().setTimeout(abandoned_ms, () => socket.destroy());
  const lines = createInterface({ input: socket });
  // The reader learns of every failure from the end of the connection.
  lines.on('error', () => socket.destroy());
  lines.on('line', (line) => {
    if (++waiting > max_waiting) return void socket.destroy();
    const answer = Promise.try(() => serve(JSON.parse(line))).catch(() => undefined);
    sent = sent.then(async () => {
      const bytes = await answer;
      const header = Buffer.alloc(length_bytes);
      header.writeInt32BE(bytes === undefined ? failed : (bytes?.length ?? no_bytes));
      waiting -= 1;
      if (socket.destroyed) return;
      socket.write(header);
      if (bytes) socket.write(bytes);
    });
  });
}

/** Opens a port for one connection. It is closed when the reader has connected, or after a timeout. */
export async function offerReads(host: string, serve: ServeRead): Promise<ChannelAddress> {
  const key = randomBytes(32);
  // Without a certificate, a handshake succeeds only with the key.
  const server = createServer({ ...tls_options, pskCallback: () => key, handshakeTimeout: timeout_ms });
  server.maxConnections = 4;
  await once(server.listen({ host, port: 0 }), 'listening');
  const timer = setTimeout(() => server.close(), timeout_ms).unref();
  server.unref().on('error', () => server.close());
  server.on('secureConnection', (socket) => {
    if (!server.listening) return void socket.destroy();
    clearTimeout(timer);
    server.close();
    answerRequests(socket.unref(), serve);
  });
  return { host, port: (server.address() as AddressInfo).port, key };
}

class Channel implements ReadChannel {
  readonly #socket: TLSSocket;
  readonly #waiting: PromiseWithResolvers<Uint8Array | null | undefined>[] = [];
  readonly #header = Buffer.alloc(length_bytes);
  /** The header or the answer that is being received. */
  #into: Buffer = this.#header;
  #filled = 0;

  constructor({ host, port, key }: ChannelAddress) {
    // One buffer is reused, because a new one for each TLS record would cost more than the decryption.
    const buffer = Buffer.allocUnsafe(256 << 10);
    const callback = (length: number): boolean => this.#receive(buffer.subarray(0, length));
    // Node passes `onread` on to the socket, although its types for TLS omit that option.
    const tcp_options = { host, port, onread: { buffer, callback } };
    this.#socket = connect({
      ...tcp_options,
      ...tls_options,
      pskCallback: () => ({ psk: Buffer.from(key), identity: 'skein' }),
      // Only a server that does not know the key presents a certificate.
      checkServerIdentity: () => new Error('the other host does not know the key'),
    });
    this.#socket.setTimeout(timeout_ms, () => this.close());
    this.#socket.on('error', () => this.close());
    this.#socket.on('close', () => {
      for (const { resolve } of this.#waiting.splice(0)) resolve(undefined);
    });
  }

  get is_open(): boolean {
    return !this.#socket.destroyed;
  }

  connected(): Promise<this> {
    return new Promise((resolve, reject) => {
      this.#socket.once('secureConnect', () => {
        this.#socket.setNoDelay().unref();
        resolve(this);
      });
      this.#socket.once('error', reject);
      this.#socket.once('close', () => reject(new Error(`no answer within ${timeout_ms / 1000} s`)));
    });
  }

  async read(request: unknown): Promise<Uint8Array | null | undefined> {
    if (!this.is_open || this.#waiting.length >= max_waiting) return undefined;
    const answer = Promise.withResolvers<Uint8Array | null | undefined>();
    this.#waiting.push(answer);
    this.#socket.write(`${JSON.stringify(request)}\n`);
    // The socket's own timeout is renewed by the requests of other copies.
    const timer = setTimeout(() => this.close(), timeout_ms);
    return await answer.promise.finally(() => clearTimeout(timer));
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(bytes: Buffer): boolean {
    for (let at = 0; at < bytes.length && this.is_open;) {
      const copied = bytes.copy(this.#into, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#filled === this.#into.length) this.#complete();
    }
    return true;
  }

  #complete(): void {
    const whole = this.#into;
    [this.#into, this.#filled] = [this.#header, 0];
    if (whole !== this.#header) {
      noteData(whole.length);
      this.#waiting.shift()?.resolve(whole);
      return;
    }
    const length = whole.readInt32BE();
    if (length > max_answer_bytes) this.close();
    else if (length > 0) this.#into = Buffer.allocUnsafe(length);
    else this.#waiting.shift()?.resolve(length === no_bytes ? null : undefined);
  }
}

export const openReads = (address: ChannelAddress): Promise<ReadChannel> => new Channel(address).connected();
