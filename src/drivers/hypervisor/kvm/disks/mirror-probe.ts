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
import { command_timeout_ms } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { addFlushFilter, flushFilterName, isAccepted } from './flush-filter.ts';
import { allowHoles, gateNode, withBoundedDiscards } from './mirror-target.ts';

export interface MirrorSupport {
  /**
   * True if the flush filter works, so that every flush and FUA write syncs the disk and waits for the gate.
   */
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
  #last_flush: { readonly socket: Socket; readonly handle: bigint } | null = null;
  #early_handle: bigint | null = null;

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

  /** Answers the next flush before it arrives, as the gate does for a batch of durable writes. */
  answerEarly(): void {
    this.#early_handle = this.#last_flush?.handle ?? null;
    this.#last_flush?.socket.write(writeReply(this.#last_flush.handle, null));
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
      onEnd: () => {
        if (name === 'log') this.#last_flush = { socket, handle };
        if (name === 'log' && handle === this.#early_handle) this.#early_handle = null;
        else setTimeout(answer, name === 'log' ? hold_ms : 0, `${name} ${type}`, writeReply(handle, null));
      },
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
 * Whether these requests include a whole flush. The announcement must come first, because the gate would
 * otherwise apply it to the next flush, and wait for too few writes.
 */
function isFlush(requests: readonly string[]): boolean {
  const at = (name: string): number => requests.indexOf(`${name} ${command.flush}`);
  return at('announcement') >= 0 && at('disk') > at('announcement') && at('log') > at('announcement');
}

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
      driver: 'raw',
      'node-name': 'disk',
      file: await gate.export('disk'),
      discard: 'unmap',
    });
    const target = { ...withBoundedDiscards(await gate.export('data')), 'node-name': 'target' };
    if (!(await isAccepted(execute('blockdev-add', target)))) return { flushes: false, discards: null };
    const gates = { flushes: await gate.export('log'), announcements: await gate.export('announcement') };
    const has_filter = await isAccepted(addFlushFilter(client, 'disk', gates, true));
    const device = has_filter ? flushFilterName('disk') : 'disk';
    const job = { 'job-id': 'target', target: 'target', sync: 'none', 'copy-mode': 'write-blocking' };
    await execute('blockdev-mirror', { ...job, device, 'filter-node-name': 'top' });
    // QEMU flushes only nodes that somebody may write. This node holds that permission, as a device does.
    await execute('blockdev-add', {
      driver: 'blkdebug',
      'node-name': 'device',
      image: 'top',
      'take-child-perms': ['write'],
    });
    const has_holes = await isAccepted(allowHoles(client, target, true));

    const write = `data ${command.write}`;
    const durable = await request('write -f 0 4k');
    // A QEMU that does not tolerate an early answer closes the connection, so that `repeated` lacks its
    // flush.
    gate.answerEarly();
    await request('flush');
    // QEMU now considers the primary replica flushed, but this flush must still reach the gate. QEMU can be
    // in the same state while a write is on its way to the secondary.
    const repeated = await request('flush');
    const zeros = await request('write -z 0 4k');
    const discarded = await request('discard 0 64k');
    const flushes =
      durable.includes(write) &&
      isFlush(durable.slice(durable.indexOf(write))) &&
      isFlush(repeated) &&
      zeros.includes(`data ${command.write_zeroes}`) &&
      gate.answered.every((entry) => entry.endsWith(` ${command.flush}`) || /^(data|disk)/.test(entry));
    const is_conclusive = has_holes && durable.includes(write);
    return { flushes, discards: is_conclusive ? discarded.includes(`data ${command.trim}`) : null };
  } finally {
    gate.close();
  }
}
