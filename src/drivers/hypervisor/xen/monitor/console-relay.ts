/** Offers a domain's console on a Unix socket that lasts through reboots, and logs its output. */
import { appendFileSync, closeSync, constants, openSync, renameSync, statSync, writeSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { ReadStream } from 'node:tty';
import type { XenFiles } from '../guest-files.ts';

const max_log_bytes = 4 << 20;
/**
 * The limit on output that is buffered for a client that does not read. The client misses any further output.
 */
const max_unread_bytes = 1 << 20;

export class ConsoleRelay {
  readonly #log: string;
  readonly #clients = new Set<Socket>();
  #terminal: ReadStream | undefined;
  #input_fd: number | undefined;

  constructor(files: XenFiles) {
    this.#log = files.console_log;
    createServer((client) => {
      this.#clients.add(client);
      client
        .on('data', (data: Buffer) => this.#input(data))
        .on('error', () => client.destroy())
        .on('close', () => this.#clients.delete(client));
    }).listen(files.serial);
  }

  /** @param path the pseudo-terminal that Xen names for the console */
  attach(path: string): void {
    this.#terminal?.destroy();
    if (this.#input_fd !== undefined) closeSync(this.#input_fd);
    this.#input_fd = undefined;
    if (!/^\/dev\/pts\/\d+$/.test(path)) {
      console.error('the guest has no console: is xenconsoled running?');
      return;
    }
    const fd = openSync(path, constants.O_RDWR | constants.O_NOCTTY | constants.O_NONBLOCK);
    this.#input_fd = fd;
    // Node's TTY stream reads through its own copy of the descriptor, so this class must still close `fd`
    // itself.
    const terminal = new ReadStream(fd);
    this.#terminal = terminal
      .on('data', (data: Buffer) => this.#output(data))
      .on('error', () => terminal.destroy());
  }

  /** Written directly, because Node's streams may block on a terminal that the guest does not read. */
  #input(data: Buffer): void {
    try {
      if (this.#input_fd !== undefined) writeSync(this.#input_fd, data);
    } catch {
      // Like a serial line, the console drops input that the guest does not read.
    }
  }

  #output(data: Buffer): void {
    for (const client of this.#clients) if (client.writableLength < max_unread_bytes) client.write(data);
    try {
      appendFileSync(this.#log, data, { mode: 0o600 });
      if (statSync(this.#log).size > max_log_bytes) renameSync(this.#log, `${this.#log}.1`);
    } catch {
      // A full file system must not end the guest.
    }
  }
}
