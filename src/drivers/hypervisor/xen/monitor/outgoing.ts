/**
 * The source's side of a Xen migration, which runs in the guest's monitor process. By default, `xl migrate`
 * would start the guest on the target and destroy it on the source, but only the cluster may decide that, by
 * an entry in the Raft log. So xl sends the guest's state, but never receives the target's answer. The
 * monitor pauses the suspended domain and closes the stream. xl then cancels the suspension, which leaves an
 * ordinary paused domain.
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
import { complete, silence_timeout_ms, tls_options } from './incoming.ts';

/**
 * The shell script that `xl migrate` runs instead of ssh. It greets xl as a receiver would, and copies the
 * stream to descriptor 3 until that is closed.
 */
const transport = `echo 'xl migration receiver ready, send binary domain data.'
exec 4<&0
cat <&4 >&3 &
read -r _ <&3
kill $!`;
/**
 * The shell script for a migration that is not live. `xl save -p` leaves the domain paused. SIGPIPE is
 * ignored, because xl would not do so if a broken pipe killed it.
 */
const save = `trap '' PIPE; xl save -p "$0" /dev/stdout | cat >&3; exit "$PIPESTATUS"`;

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
  /** The outcome of the migration. When it resolves, the domain is paused and its writes are complete. */
  readonly result: Promise<MigrationResult>;
  active = true;
  sent_bytes = 0;
  readonly #socket: TLSSocket;
  #last_data_ms = 0;

  constructor(domain: GuestDomain, { host, port, key }: MigrationEndpoint, live: boolean) {
    this.key = key;
    const pskCallback = () => ({ psk: Buffer.from(key, 'hex'), identity: 'skein' });
    const socket = connect({ host, port, ...tls_options, pskCallback, checkServerIdentity: () => undefined });
    socket.setTimeout(silence_timeout_ms, () =>
      socket.destroy(new Error(`nothing was transferred for ${silence_timeout_ms / 1000} s`)),
    );
    this.#socket = socket.on('error', () => socket.destroy());
    this.result = this.#send(domain, live).finally(() => {
      socket.destroy();
      this.active = false;
    });
  }

  /** Cancels the migration, and resolves when xl has exited. */
  async abort(): Promise<void> {
    this.#socket.destroy(new Error('the migration was canceled'));
    await this.result.catch(() => undefined);
  }

  async #send(domain: GuestDomain, live: boolean): Promise<MigrationResult> {
    const begun_ms = performance.now();
    await once(this.#socket, 'secureConnect').catch((error: Error) => {
      throw new Error(`cannot open an authenticated connection to the target: ${error.message.trim()}`);
    });
    const { id } = domain;
    const [program, ...args] = live
      ? (['xl', 'migrate', '-s', '', String(id), transport] as const)
      : (['bash', '-c', save, String(id)] as const);
    const xl = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] });
    let stderr_tail = '';
    xl.stderr?.on('data', (data: Buffer) => {
      stderr_tail = `${stderr_tail}${data}`.slice(-4_000);
    });
    const exited = once(xl, 'exit');
    const stream = (xl.stdio[3] as Socket).on('error', () => stream.destroy());
    stream.pipe(this.#socket, { end: false });
    stream.on('data', (data: Buffer) => {
      this.sent_bytes += data.length;
      this.#last_data_ms = performance.now();
    });
    const answer = targetAnswer(this.#socket);
    const succeeded = exited.then(([code]) => {
      if (live || code !== 0) throw new Error(`xl could not send the guest: ${outputTail(stderr_tail, 6)}`);
    });
    try {
      await (live ? Promise.race([answer, succeeded]) : Promise.all([answer, succeeded]));
      if (live) await domain.pauseSuspended(id);
    } finally {
      stream.destroy();
      const [code] = await exited;
      if (!live && code === 0) await domain.notePaused();
    }
    // The guest repeats its pending disk requests on the target, so none of them may complete on this host
    // afterwards.
    await drain(id);
    const now_ms = performance.now();
    // Xen does not report when it suspended the guest, so this downtime omits the last round of copying.
    const stood_ms = Math.round(now_ms - (live ? this.#last_data_ms : begun_ms));
    return { total_ms: Math.round(now_ms - begun_ms), stood_ms, sent_bytes: this.sent_bytes };
  }
}
