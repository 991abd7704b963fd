/**
 * The source's side of a migration. Left to itself, `xl migrate` would start the copy and destroy the source, but only the Raft
 * log may decide that. So xl sends the guest's state and never gets its answer. The monitor pauses the suspended domain and
 * hangs up. xl then takes the suspension back, which leaves an ordinary paused domain.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { connect, type TLSSocket } from 'node:tls';
import { outputTail } from '../../../process/run-command.ts';
import type { MigrationEndpoint, MigrationResult } from '../../types.ts';
import { isDrained } from '../disk-backends.ts';
import { command_timeout_ms } from '../xl.ts';
import type { GuestDomain } from './guest-domain.ts';
import { complete, migration_timeout_ms, silence_timeout_ms, tls_options } from './incoming.ts';

/** Takes the place of ssh: it greets xl as a receiver does, and copies the stream to descriptor 3 until that is closed. */
const transport = `echo 'xl migration receiver ready, send binary domain data.'
exec 4<&0
cat <&4 >&3 &
read -r _ <&3
kill $!`;

/** Resolves when the target has the whole guest. */
function targetAnswer(socket: TLSSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('close', () => reject(new Error('the connection to the target was closed')));
    createInterface({ input: socket })
      .on('error', reject)
      .once('line', (line) =>
        line === complete ? resolve() : reject(new Error(`the target failed: ${line}`)),
      );
  });
}

async function drain(id: number): Promise<void> {
  const until_ms = performance.now() + command_timeout_ms;
  while (!(await isDrained(id)))
    if (performance.now() > until_ms) throw new Error('the last writes of the guest did not complete');
}

export class Outgoing {
  readonly key: string;
  /** When it resolves, the domain is paused and its writes are complete. */
  readonly result: Promise<MigrationResult>;
  active = true;
  sent_bytes = 0;
  readonly #socket: TLSSocket;
  #last_data_ms = 0;

  constructor(domain: GuestDomain, { host, port, key }: MigrationEndpoint) {
    this.key = key;
    const pskCallback = () => ({ psk: Buffer.from(key, 'hex'), identity: 'skein' });
    const socket = connect({ host, port, ...tls_options, pskCallback, checkServerIdentity: () => undefined });
    socket.setTimeout(silence_timeout_ms, () =>
      socket.destroy(new Error(`nothing was transferred for ${silence_timeout_ms / 1000} s`)),
    );
    this.#socket = socket.on('error', () => socket.destroy());
    this.result = this.#send(domain).finally(() => {
      socket.destroy();
      this.active = false;
    });
  }

  /** Resolves when xl has exited. */
  async abort(): Promise<void> {
    this.#socket.destroy(new Error('the migration was canceled'));
    await this.result.catch(() => undefined);
  }

  async #send(domain: GuestDomain): Promise<MigrationResult> {
    const begun_ms = performance.now();
    await once(this.#socket, 'secureConnect');
    const { id } = domain;
    const xl = spawn('xl', ['migrate', '-s', '', String(id), transport], {
      stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
      timeout: migration_timeout_ms,
    });
    let said = '';
    xl.stderr?.on('data', (data: Buffer) => {
      said = outputTail(`${said}${data}`, 6);
    });
    const exited = once(xl, 'exit');
    const stream = (xl.stdio[3] as Socket).on('error', () => stream.destroy());
    stream.pipe(this.#socket, { end: false });
    stream.on('data', (data: Buffer) => {
      this.sent_bytes += data.length;
      this.#last_data_ms = performance.now();
    });
    try {
      const failed = exited.then(() => Promise.reject(new Error(`xl migrate failed: ${said}`)));
      await Promise.race([targetAnswer(this.#socket), failed]);
      await domain.pauseSuspended(id);
    } finally {
      stream.destroy();
      await exited;
    }
    // The copy repeats the requests that were open, so none of them may still complete here afterwards.
    await drain(id);
    const now_ms = performance.now();
    // Xen does not say when it suspended the guest, so the last round of copying is not counted.
    const stood_ms = Math.round(now_ms - this.#last_data_ms);
    return { total_ms: Math.round(now_ms - begun_ms), stood_ms, sent_bytes: this.sent_bytes };
  }
}
