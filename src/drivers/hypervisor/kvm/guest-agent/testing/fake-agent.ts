/** A stand-in for qemu-ga behind a Unix socket, whose replies a test can replace. */
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';

export class FakeAgent {
  readonly files: { readonly directory: string; readonly guest_agent: string };
  /** The commands received so far, in order, except `guest-sync-delimited`. */
  readonly commands: string[] = [];
  /**
   * Replacement handlers by command name. Each returns the bytes to send, and the command is not carried out.
   */
  readonly overrides = new Map<string, () => string>();
  /** Stale bytes that are sent before each reply to `guest-sync-delimited`. */
  leftovers = '';
  addresses = ['192.0.2.9'];
  frozen = false;

  private constructor(directory: string) {
    this.files = { directory, guest_agent: join(directory, 'qga.sock') };
  }

  static async start(t: TestContext): Promise<FakeAgent> {
    const agent = new FakeAgent(await mkdtemp(join(tmpdir(), 'qga-')));
    const server = createServer((socket) => agent.#serve(socket)).listen(agent.files.guest_agent);
    await once(server, 'listening');
    t.after(async () => {
      server.close();
      await rm(agent.files.directory, { recursive: true });
    });
    return agent;
  }

  #serve(socket: Socket): void {
    createInterface({ input: socket.setEncoding('latin1') })
      .on('error', () => socket.destroy())
      .on('line', (line) => {
        const { execute, arguments: args } = JSON.parse(line.replace('\xff', ''));
        if (execute !== 'guest-sync-delimited') this.commands.push(execute);
        socket.write(this.overrides.get(execute)?.() ?? this.#reply(execute, args?.id), 'latin1');
      });
    socket.on('error', () => socket.destroy());
  }

  #reply(command: string, id: number): string {
    const success = (value: unknown): string => `{"return": ${JSON.stringify(value)}}\n`;
    const was_frozen = this.frozen;
    if (command === 'guest-sync-delimited') return `${this.leftovers}\xff${success(id)}`;
    if (command === 'guest-fsfreeze-status') return success(was_frozen ? 'frozen' : 'thawed');
    if (command === 'guest-fsfreeze-thaw') {
      this.frozen = false;
      return success(Number(was_frozen));
    }
    if (was_frozen) return refusal(`Command ${command} has been disabled`);
    if (command === 'guest-shutdown') return '';
    if (command === 'guest-network-get-interfaces')
      return success([{ 'ip-addresses': this.addresses.map((address) => ({ 'ip-address': address })) }]);
    this.frozen = command === 'guest-fsfreeze-freeze';
    return success(1);
  }
}

export const refusal = (desc: string): string => `${JSON.stringify({ error: { desc } })}\n`;
