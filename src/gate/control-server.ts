/**
 * Serves the control socket (mode 0600) of the disk gate, the process that replicates the writes of mirrored
 * disks. An invalid command gets an error reply and changes nothing. A client that sends invalid JSON, or
 * that does not read its replies, loses its connection, and nothing else is affected.
 */
import { chmod } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import type { Env } from '../runtime/env.ts';
import { encodeLine, LineReader } from '../runtime/json-lines.ts';
import { type Command, type Event, parseCommand, type Reply } from './control-protocol.ts';
import { gate_limits } from './limits.ts';
import { listenUnix } from './sockets.ts';

export class ControlServer {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #env: Pick<Env, 'log'>;
  readonly #carryOut: (command: Command) => Promise<unknown>;

  constructor(env: Pick<Env, 'log'>, carryOut: (command: Command) => Promise<unknown>) {
    this.#env = env;
    this.#carryOut = carryOut;
    this.#server = createServer((socket) => this.#onConnection(socket));
    this.#server.maxConnections = gate_limits.max_controllers;
  }

  /** @throws Error when another process answers on that path. */
  async listen(path: string, fd: number | undefined): Promise<void> {
    if (fd === undefined && (await isAnswered(path))) throw new Error(`${path} is served by another process`);
    await listenUnix(this.#server, path, fd, (error) =>
      this.#env.log('error', 'error on the control socket', { error: error.message }),
    );
    if (fd === undefined) await chmod(path, 0o600);
  }

  /** Sends an event to every connected client. */
  send(event: Event): void {
    for (const socket of this.#sockets) write(socket, event);
  }

  async close(): Promise<void> {
    const down = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#sockets) socket.destroy();
    await down;
  }

  #onConnection(socket: Socket): void {
    this.#sockets.add(socket);
    let open_commands = 0;
    const carryOut = async (line: Readonly<Record<string, unknown>>): Promise<void> => {
      const id = typeof line['id'] === 'number' ? line['id'] : null;
      const reply = (ok: boolean, value: unknown, error: string) =>
        write(socket, { type: 'reply', id, ok, value, error });
      if (open_commands >= gate_limits.max_commands)
        return reply(false, null, `more than ${gate_limits.max_commands} commands at a time`);
      open_commands += 1;
      try {
        reply(true, await this.#carryOut(parseCommand(line)), '');
      } catch (error) {
        reply(false, null, (error as Error).message);
      } finally {
        open_commands -= 1;
      }
    };
    const reader = new LineReader((line) => void carryOut(line));
    socket.on('data', (chunk: Buffer) => {
      if (socket.writableEnded) return;
      try {
        reader.push(chunk);
      } catch (error) {
        write(socket, {
          type: 'reply',
          id: null,
          ok: false,
          value: null,
          error: `invalid command: ${(error as Error).message}`,
        });
        socket.destroySoon();
      }
    });
    // Every error is followed by `close`, whose handler cleans up.
    socket.on('error', () => undefined);
    socket.on('close', () => this.#sockets.delete(socket));
  }
}

function write(socket: Socket, message: Reply | Event): void {
  if (socket.destroyed || socket.writableEnded) return;
  socket.write(encodeLine(message));
  if (socket.writableLength > gate_limits.max_unread_bytes) socket.destroy();
}

function isAnswered(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const settle = (answered: boolean): void => {
      socket.destroy();
      resolve(answered);
    };
    // Usually the file is missing or stale. If something else is wrong, the attempt to listen reports it.
    socket.once('error', () => settle(false)).once('connect', () => settle(true));
  });
}
