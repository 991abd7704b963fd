/** Receives the disks of one instance, and answers the source when the caller has decided their fate. */
import { randomBytes } from 'node:crypto';
import { finished, PassThrough, type Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { TLSSocket } from 'node:tls';
import { answers } from './answers.ts';
import type { Port } from './ports.ts';
import { diskSink, idle_timeout_ms, sparse_protocol, unpacking } from './stream.ts';
import { together } from './together.ts';
import { isSkeins, knowsCommitted } from './transfer-keys.ts';
import { type ReceiveOptions, SourceNeverConnected, type TransferDisk } from './types.ts';

const poll_ms = 1_000;

export interface Receiving {
  readonly magics: readonly string[];
  receive(disks: readonly TransferDisk[], options: ReceiveOptions): Promise<readonly number[]>;
  /** Sends the promise, and resolves to false if the source can no longer get it. */
  confirm(): Promise<boolean>;
  close(): void;
}

/** A failed pipeline destroys its streams, but the socket must stay open for the refusal. */
function dataOf(socket: TLSSocket): Readable {
  const data = socket.pipe(new PassThrough());
  finished(socket, { writable: false }, (error) => error && data.destroy(error));
  return data;
}

/** @param ended Called when the transfer needs nothing more. */
export function createReceiving(ports: readonly Port[], peer_cert: string, ended: () => void): Receiving {
  const from_ganeti = !isSkeins(peer_cert);
  const magics = ports.map(() => randomBytes(16).toString('hex'));
  const timers: NodeJS.Timeout[] = [];
  let isGivenUp = (): boolean => true;

  function end(): void {
    for (const timer of timers) clearTimeout(timer);
    ended();
  }

  function closePorts(): void {
    // After a refusal, the rest of the data is discarded. Ganeti would take that for a success.
    const refusal = !from_ganeti && isGivenUp() ? answers.refused : undefined;
    for (const port of ports) port.close(refusal);
  }

  function close(): void {
    closePorts();
    end();
  }

  async function receive(disks: readonly TransferDisk[], options: ReceiveOptions): Promise<number[]> {
    const hold = from_ganeti ? undefined : options.hold;
    const sizes = disks.map(() => 0);
    let unfinished = disks.length;
    await together(disks.length, options, async (at, signal, moved) => {
      const port = ports[at]!;
      signal.throwIfAborted();
      const giveUp = (): void => void (unfinished > 0 && closePorts());
      signal.addEventListener('abort', giveUp, { once: true });
      const socket = await port.peer;
      const wire = { magic: magics[at]!, is_sparse: socket.alpnProtocol === sparse_protocol, moved };
      const sink = diskSink(disks[at]!, wire, from_ganeti, (size_mib) => {
        sizes[at] = size_mib;
      });
      await pipeline([dataOf(socket), ...unpacking(options.compress), sink], { signal });
      unfinished -= 1;
      const answer = (): void => void port.answer(answers.received);
      if (hold === undefined) answer();
      // The source would time out while it sends a much larger disk. It needs the answers for all disks, and
      // that for the last one is always held.
      else timers.push(setTimeout(() => unfinished > 0 && answer(), idle_timeout_ms / 2));
    });
    if (hold === undefined) end();
    else {
      // An abort at the last moment may have sent the refusal, which must stay true.
      options.signal.throwIfAborted();
      isGivenUp = hold.isGivenUp;
      // The rollback cannot reach a node that is cut off, so that node finds it out when it is back.
      const isOver = (): boolean => isGivenUp() || ports.every((port) => !port.isConnected());
      timers.push(setInterval(() => isOver() && close(), poll_ms).unref());
    }
    return sizes;
  }

  return {
    magics,
    receive: (disks, options) =>
      receive(disks, options).catch((error: Error) => {
        close();
        throw ports.every((port) => port.wasUsed()) ? error : new SourceNeverConnected(error.message);
      }),
    async confirm() {
      end();
      const promise = knowsCommitted(peer_cert) ? answers.committed : answers.received;
      return (await Promise.all(ports.map((port) => port.answer(promise)))).every(Boolean);
    },
    close,
  };
}
