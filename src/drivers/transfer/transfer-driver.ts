/**
 * Sends disks to other clusters and receives disks from them, with the protocol that Ganeti's clusters use.
 * Each disk has its own TLS connection. Both ends present a certificate, and each accepts only the exact
 * certificate that it was given beforehand.
 */
import { randomBytes, X509Certificate } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { connect, type TLSSocket } from 'node:tls';
import { DriverError } from '../types.ts';
import { openPort, type Port } from './ports.ts';
import { diskSink, diskSource, idle_timeout_ms, packing, receipt, unpacking } from './stream.ts';
import { createTransferKeys, isSkeins, makeKey, type TransferKey } from './transfer-keys.ts';
import type { TransferDriver, TransferOptions } from './types.ts';

const connect_timeout_ms = 30_000;

interface Opened {
  readonly from_ganeti: boolean;
  readonly ports: readonly Port[];
  readonly magics: readonly string[];
}

/**
 * Runs `work` for all disks in parallel. If one fails, the others are aborted, and the call then rejects with
 * the first error.
 */
async function together(
  count: number,
  options: TransferOptions,
  work: (at: number, signal: AbortSignal, moved: (bytes: number) => void) => Promise<void>,
): Promise<void> {
  const failing = new AbortController();
  const signal = AbortSignal.any([options.signal, failing.signal]);
  let done_bytes = 0;
  const moved = (bytes: number): void => {
    done_bytes += bytes;
    options.progress(done_bytes);
  };
  let first: unknown = null;
  await Promise.all(
    Array.from({ length: count }, async (_, at) => {
      try {
        await work(at, signal, moved);
      } catch (error) {
        first ??= error;
        failing.abort(error);
      }
    }),
  );
  if (first !== null) throw first;
}

/** @param keys_dir The directory that stores the keys of prepared exports. */
export function createTransferDriver(keys_dir: string): TransferDriver {
  const keys = createTransferKeys(keys_dir);
  const opened = new Map<string, Opened>();

  function close(id: string): void {
    for (const port of opened.get(id)?.ports ?? []) port.close();
    opened.delete(id);
  }

  return {
    addKey: keys.add,
    needKey: async (name) => void (await keys.get(name)),
    removeKey: keys.remove,

    async listen(id, { host, disks, peer_cert, timeout_ms }) {
      close(id);
      const own = await makeKey();
      const ports: Port[] = [];
      try {
        for (let at = 0; at < disks; at++) ports.push(await openPort(host, own, peer_cert, timeout_ms));
      } catch (error) {
        for (const port of ports) port.close();
        throw error;
      }
      const magics = ports.map(() => randomBytes(16).toString('hex'));
      opened.set(id, { ports, magics, from_ganeti: !isSkeins(peer_cert) });
      return { cert: own.cert, ports: ports.map(({ number }, at) => ({ port: number, magic: magics[at]! })) };
    },

    async receive(id, disks, options) {
      const { ports = [], magics = [], from_ganeti = false } = opened.get(id) ?? {};
      const sizes = disks.map(() => 0);
      if (ports.length !== disks.length)
        throw new DriverError(
          'not-found',
          'this node is not waiting for a transfer; its agent may have been restarted',
        );
      try {
        await together(disks.length, options, async (at, signal, moved) => {
          signal.throwIfAborted();
          signal.addEventListener('abort', () => ports[at]!.close(), { once: true });
          const socket = await ports[at]!.peer;
          const sink = diskSink(disks[at]!, magics[at]!, moved, from_ganeti, (size_mib) => {
            sizes[at] = size_mib;
          });
          await pipeline([socket, ...unpacking(options.compress), sink], { signal });
          socket.end(receipt);
        });
      } catch (error) {
        close(id);
        throw error;
      }
      opened.delete(id);
      return sizes;
    },

    close,
    isSkeins,

    async send(key_name, peer_cert, disks, options) {
      const own = await keys.get(key_name);
      await together(disks.length, options, async (at, signal, moved) => {
        const { to, ...from } = disks[at]!;
        const socket = await connectTo(to, own, peer_cert, signal);
        try {
          const answer = answerOf(socket);
          await pipeline([diskSource(from, to.magic, moved), ...packing(options.compress), socket], {
            signal,
          });
          if ((await answer) !== receipt && isSkeins(peer_cert))
            throw new Error('the destination did not confirm that it received all data');
        } catch (error) {
          const text = `cannot send disk ${from.disk.index} to ${to.host}:${to.port}: ${(error as Error).message}`;
          throw new DriverError('failed', text, 'check the job log on the destination cluster');
        } finally {
          socket.destroy();
        }
      });
    },
  };
}

function connectTo(
  { host, port }: { readonly host: string; readonly port: number },
  own: TransferKey,
  peer_cert: string,
  signal: AbortSignal,
): Promise<TLSSocket> {
  const where = `${host}:${port}`;
  return new Promise((resolve, reject) => {
    // Node passes `allowHalfOpen` on to the TCP socket, although its types for TLS omit that option.
    const tcp_options = { host, port, allowHalfOpen: true };
    const socket = connect({
      ...tcp_options,
      ...own,
      ca: [peer_cert],
      rejectUnauthorized: true,
      // Compare the certificate itself instead of the host name. Each certificate is made for one transfer,
      // and names no address.
      checkServerIdentity: (_host, { raw }) =>
        raw.equals(new X509Certificate(peer_cert).raw)
          ? undefined
          : new Error('it presented an unexpected certificate'),
    });
    const timer = setTimeout(
      () => socket.destroy(new DriverError('timeout', `no answer within ${connect_timeout_ms / 1000} s`)),
      connect_timeout_ms,
    );
    const giveUp = (): void => void socket.destroy(new DriverError('failed', 'the transfer was canceled'));
    signal.addEventListener('abort', giveUp, { once: true });
    socket.on('error', (error) =>
      reject(new DriverError('failed', `cannot connect to ${where} for the transfer: ${error.message}`)),
    );
    socket.on('close', () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', giveUp);
    });
    socket.once('secureConnect', () => {
      clearTimeout(timer);
      socket.setTimeout(idle_timeout_ms, () =>
        socket.destroy(
          new DriverError('timeout', `${where} accepted no data for ${idle_timeout_ms / 1000} s`),
        ),
      );
      resolve(socket);
    });
  });
}

/** Resolves with the text that the receiver sends before it closes the connection. */
function answerOf(socket: TLSSocket): Promise<string> {
  const answer = new Promise<string>((resolve, reject) => {
    let received = '';
    socket.on('data', (bytes: Buffer) => {
      received = (received + bytes.toString('latin1')).slice(0, 2 * receipt.length);
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(received));
    socket.on('end', () => resolve(received));
  });
  // Prevent an unhandled rejection. The sending pipeline gets the same error first.
  answer.catch(() => undefined);
  return answer;
}
