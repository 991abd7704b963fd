/**
 * A test client for the control socket of the disk gate, the process that replicates the writes of mirrored
 * disks.
 */
import { connect, type Socket } from 'node:net';
import { waitFor } from '../../drivers/testing/wait-for.ts';
import { encodeLine, LineReader } from '../../runtime/json-lines.ts';
import type { Event, Reply } from '../control-protocol.ts';

const timeout_ms = 20_000;

export type Fields = Readonly<Record<string, unknown>>;

export class Controller {
  readonly #socket: Socket;
  readonly #replies: Reply[] = [];
  #next_id = 1;
  readonly events: Event[] = [];

  private constructor(socket: Socket) {
    this.#socket = socket;
    const reader = new LineReader((line) => {
      if (line['type'] === 'reply') this.#replies.push(line as unknown as Reply);
      else this.events.push(line as unknown as Event);
    });
    socket.on('data', (chunk: Buffer) => reader.push(chunk)).on('error', () => undefined);
  }

  /** Connects to the control socket, and retries until a gate listens there. */
  static connect(path: string): Promise<Controller> {
    return waitFor(`a gate at ${path}`, timeout_ms, async () => {
      const socket = connect(path);
      const connected = await new Promise<boolean>((resolve) => {
        socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
      });
      return connected && new Controller(socket);
    });
  }

  get closed(): boolean {
    return this.#socket.closed;
  }

  /** Sends a command and resolves with its result. Rejects with the reply's error if it fails. */
  async ask(type: string, fields: Fields = {}): Promise<Fields> {
    const id = this.#next_id++;
    this.send(encodeLine({ type, id, ...fields }));
    const reply = await this.reply(id);
    if (!reply.ok) throw new Error(reply.error);
    return reply.value as Fields;
  }

  send(text: string): void {
    this.#socket.write(text);
  }

  reply(id: number | null): Promise<Reply> {
    return waitFor(`reply ${id}`, timeout_ms, () => this.#replies.find((reply) => reply.id === id));
  }

  /** Returns the entry of the `status` reply for the first disk in this role. */
  async disk(role: 'primary' | 'replica' = 'primary'): Promise<Fields> {
    const { disks } = await this.ask('status');
    const found = (disks as Fields[]).find((disk) => disk['role'] === role);
    if (found === undefined) throw new Error(`no ${role}`);
    return found;
  }

  /** Waits for an event of this type that no earlier call has returned. */
  event(type: Event['type'], wait_ms = timeout_ms): Promise<Event> {
    return waitFor(`event ${type}`, wait_ms, () => {
      const at = this.events.findIndex((event) => event.type === type);
      return at >= 0 && this.events.splice(at, 1)[0];
    });
  }

  close(): void {
    this.#socket.destroy();
  }
}
