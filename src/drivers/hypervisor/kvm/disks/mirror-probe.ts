/**
 * Finds out which requests a QEMU's mirror job passes to the disk gate, the NBD server that forwards writes
 * to a disk's other replica. It does so by mirroring an empty disk to a mock gate. QEMU's version number is
 * not enough to know this, because the filter that forwards flushes (flush-filter.ts) relies on undocumented
 * behaviour, and distributions backport fixes.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { HeaderScanner } from '../../../mirror/gate/header-scanner.ts';
import { command, request_header_bytes, requestPayload, writeReply } from '../../../mirror/gate/nbd-wire.ts';
import { ServerHandshake } from '../../../mirror/gate/server-handshake.ts';
import { DriverError } from '../../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { flushFilter, flushFilterName } from './flush-filter.ts';
import { allowHoles, gateNode, withBoundedDiscards } from './mirror-target.ts';

export interface MirrorSupport {
  /** True if the flush filter works, so that every flush and FUA write waits for the gate. */
  readonly flushes: boolean;
  /** Whether the job passes discards to its target, or null if that is unknown. */
  readonly discards: boolean | null;
}

const size_bytes = 1 << 20;
/**
 * How long the mock gate delays its answer to a flush. A QEMU that does not wait for the flush completes its
 * request within this time.
 */
const hold_ms = 10;

/** An NBD server that lists the requests in the order in which it answers them. */
class RecordingGate {
  readonly answered: string[] = [];
  readonly #run_dir: string;
  readonly #ended = new AbortController();
  readonly #sockets: Socket[] = [];

  constructor(run_dir: string) {
    this.#run_dir = run_dir;
  }

  /** Returns the options of a node for a new export with this name. */
  async export(name: string): Promise<ReturnType<typeof gateNode>> {
    const path = join(this.#run_dir, `.${randomUUID().slice(0, 8)}`);
    const server = createServer((socket) => this.#serve(socket, name)).on('error', () => undefined);
    await once(server.listen({ path, signal: this.#ended.signal }), 'listening');
    // Disable reconnecting, so that the probe's QEMU does not wait for a server that is gone.
    return { ...gateNode(path, name), 'reconnect-delay': 0 };
  }

  close(): void {
    this.#ended.abort();
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(socket: Socket, name: string): void {
    let handshake: ServerHandshake | null = new ServerHandshake({ name, size_bytes });
    let [type, handle] = [0, 0n];
    const answer = (entry: string, reply: Buffer): void => {
      this.answered.push(entry);
      socket.write(reply);
    };
    const requests = new HeaderScanner({
      header_bytes: request_header_bytes,
      onHeader(bytes, at) {
        [type, handle] = [bytes.readUInt16BE(at + 6), bytes.readBigUInt64BE(at + 8)];
        return requestPayload(bytes, at);
      },
      onEnd: () =>
        setTimeout(answer, name === 'log' ? hold_ms : 0, `${name} ${type}`, writeReply(handle, null)),
    });
    this.#sockets.push(socket);
    socket.on('error', () => undefined).write(ServerHandshake.greeting());
    socket.on('data', (chunk: Buffer) => {
      if (handshake === null) return void requests.push(chunk);
      try {
        const { send, end } = handshake.push(chunk);
        socket.write(send);
        if (end !== null) handshake = null;
      } catch {
        socket.destroy();
      }
    });
  }
}

/**
 * Resolves with false if QEMU rejects the command. Some distributions build QEMU without a needed driver, and
 * another version may reject an option.
 */
const isAccepted = (request: Promise<unknown>): Promise<boolean> =>
  request.then(
    () => true,
    (error: unknown) =>
      error instanceof DriverError && error.code === 'failed' ? false : Promise.reject(error),
  );

/** @param client A connection to a QEMU that runs no guest and is terminated after the probe. */
export async function probeMirror(client: QmpClient, run_dir: string): Promise<MirrorSupport> {
  const gate = new RecordingGate(run_dir);
  const execute = (name: string, args: object): Promise<unknown> =>
    client.execute(name, { ...args }, command_timeout_ms);
  /**
   * Runs a `qemu-io` command, and returns the requests that the gate answered before the command completed.
   */
  async function request(line: string): Promise<readonly string[]> {
    const before = gate.answered.length;
    await execute('human-monitor-command', { 'command-line': `qemu-io top "${line}"` });
    return gate.answered.slice(before);
  }
  try {
    await execute('blockdev-add', {
      driver: 'null-co',
      'node-name': 'disk',
      size: size_bytes,
      discard: 'unmap',
    });
    const target = { ...withBoundedDiscards(await gate.export('data')), 'node-name': 'target' };
    if (!(await isAccepted(execute('blockdev-add', target)))) return { flushes: false, discards: null };
    const has_filter = await isAccepted(
      execute('blockdev-add', flushFilter('disk', await gate.export('log'), true)),
    );
    const device = has_filter ? flushFilterName('disk') : 'disk';
    const job = { 'job-id': 'target', target: 'target', sync: 'none', 'copy-mode': 'write-blocking' };
    await execute('blockdev-mirror', { ...job, device, 'filter-node-name': 'top' });
    const has_holes = await isAccepted(allowHoles(client, target, true));

    const [write, flush] = [`data ${command.write}`, `log ${command.flush}`];
    const durable = await request('write -f 0 4k');
    // QEMU now considers the primary replica flushed, but this flush must still reach the gate. QEMU can be
    // in the same state while a write is on its way to the secondary.
    const repeated = await request('flush');
    const zeros = await request('write -z 0 4k');
    const discarded = await request('discard 0 64k');
    const flushes =
      durable[0] === write &&
      durable.includes(flush) &&
      repeated.includes(flush) &&
      zeros.includes(`data ${command.write_zeroes}`) &&
      gate.answered.every((entry) => entry === flush || entry.startsWith('data'));
    const is_conclusive = has_holes && durable.includes(write);
    return { flushes, discards: is_conclusive ? discarded.includes(`data ${command.trim}`) : null };
  } finally {
    gate.close();
  }
}
