/**
 * Sends the disks of one instance. The last piece is held back until the caller releases it, so the caller
 * knows the moment from which the destination may have a complete copy.
 */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { pipeline } from 'node:stream/promises';
import { connect, type TLSSocket } from 'node:tls';
import { DriverError } from '../types.ts';
import { answers } from './answers.ts';
import { diskSource, idle_timeout_ms, packing, sparse_protocol, type Wire } from './stream.ts';
import { together } from './together.ts';
import { isSkeins, type TransferKey } from './transfer-keys.ts';
import type { Delivery, SentDisk, TransferOptions } from './types.ts';

const connect_timeout_ms = 30_000;
const max_answer_chars = 32;

export interface Sending {
  /** Resolves when only the last piece is left, and rejects if the transfer fails before that. */
  readonly at_end: Promise<void>;
  /** Sends the last piece, and waits for the destination's answer. It never rejects. */
  finish(): Promise<Delivery>;
  abort(): void;
}

export const sendingFailure = (text: string): DriverError =>
  new DriverError('failed', text, 'check the job log on the destination cluster');

export function beginSending(
  own: TransferKey,
  peer_cert: string,
  disks: readonly SentDisk[],
  options: TransferOptions,
): Sending {
  const stop = new AbortController();
  const release = new AbortController();
  const reached = Promise.withResolvers<void>();
  const heard = new Set<string>();
  let unfinished = disks.length;
  let may_be_complete = false;

  /** Only the slowest disk waits, because an idle connection would time out while the others are sent. */
  async function beforeEnd(signal: AbortSignal): Promise<void> {
    unfinished -= 1;
    if (unfinished > 0) return;
    reached.resolve();
    if (!release.signal.aborted) await once(release.signal, 'abort', { signal });
    signal.throwIfAborted();
    may_be_complete = true;
  }

  async function sendDisk(at: number, signal: AbortSignal, moved: Wire['moved']): Promise<void> {
    const { to, ...from } = disks[at]!;
    const socket = await connectTo(to, own, peer_cert, signal);
    try {
      const is_sparse = socket.alpnProtocol === sparse_protocol;
      const source = diskSource(from, { magic: to.magic, is_sparse, moved }, () => beforeEnd(signal));
      const answered = answerOf(socket).then((answer) => {
        heard.add(answer);
        if (answer === answers.refused) throw new Error('the destination has given up the transfer');
        if (answer !== answers.received && answer !== answers.committed && isSkeins(peer_cert))
          throw new Error('the destination did not confirm that it received all data');
      });
      await Promise.all([answered, pipeline([source, ...packing(options.compress), socket], { signal })]);
    } catch (error) {
      const { message } = error as Error;
      throw sendingFailure(`cannot send disk ${from.disk.index} to ${to.host}:${to.port}: ${message}`);
    } finally {
      socket.destroy();
    }
  }

  function success(): Delivery {
    if (disks.length === 0 || heard.has(answers.committed)) return { kind: 'committed' };
    return { kind: isSkeins(peer_cert) ? 'received' : 'closed' };
  }

  function failure({ message: text }: Error): Delivery {
    if (heard.has(answers.committed)) return { kind: 'committed' };
    return { kind: may_be_complete && !heard.has(answers.refused) ? 'unanswered' : 'failed', text };
  }

  const signal = AbortSignal.any([options.signal, stop.signal]);
  const work = together(disks.length, { ...options, signal }, sendDisk);
  const delivery = work.then(success, failure);
  return {
    at_end: Promise.race([reached.promise, work]),
    finish() {
      release.abort();
      return delivery;
    },
    abort: () => stop.abort(),
  };
}

function connectTo(
  { host, port }: { readonly host: string; readonly port: number },
  own: TransferKey,
  peer_cert: string,
  signal: AbortSignal,
): Promise<TLSSocket> {
  signal.throwIfAborted();
  const where = `${host}:${port}`;
  return new Promise((resolve, reject) => {
    // Node passes `allowHalfOpen` on to the TCP socket, although its types for TLS omit that option.
    const tcp_options = { host, port, allowHalfOpen: true };
    const socket = connect({
      ...tcp_options,
      ...own,
      ...(isSkeins(peer_cert) && { ALPNProtocols: [sparse_protocol] }),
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
  return new Promise((resolve, reject) => {
    let received = '';
    socket.on('data', (bytes: Buffer) => {
      received = (received + bytes.toString('latin1')).slice(0, max_answer_chars);
      if (received.endsWith('\n')) resolve(received);
    });
    socket.on('error', reject);
    socket.on('close', () => resolve(received));
    socket.on('end', () => resolve(received));
  });
}
