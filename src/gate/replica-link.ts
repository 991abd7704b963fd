/**
 * The primary's way to its replica. Guarantees: nothing is sent before the peer has proven to be the expected one, and
 * the link is handed out only after the replica took exactly this disk, epoch and size.
 */
import { connect, type TLSSocket } from 'node:tls';
import type { Backoff } from '../runtime/backoff.ts';
import { deadlineSignal } from '../runtime/deadline.ts';
import type { Env } from '../runtime/env.ts';
import { sleep } from '../runtime/sleep.ts';
import type { PrimarySpec } from './control-protocol.ts';
import { gate_limits } from './limits.ts';
import { preambleOf, type Refusal, readAnswer } from './preamble.ts';
import { receiveObject, sendObject } from './sockets.ts';
import { peerFingerprint, type TlsIdentity, tlsOptions } from './tls-identity.ts';

/** The replica's gate was reached and does not take the disk. */
export class LinkRefused extends Error {
  override readonly name = 'LinkRefused';
  readonly refusal: Refusal;
  constructor(refusal: Refusal) {
    super(`${refusal.code}: ${refusal.reason}`);
    this.refusal = refusal;
  }
}

export interface Search {
  readonly spec: PrimarySpec;
  readonly identity: TlsIdentity;
  readonly env: Env;
  /** Before every attempt but the first. */
  readonly backoff: Backoff;
  /** Before the first, too. */
  readonly pause_first: boolean;
  /** Ends the search. */
  readonly signal: AbortSignal;
  onFailure(error: Error): void;
}

export interface Link {
  readonly socket: TLSSocket;
  /** The replica may be asked for checksums. */
  readonly sums: boolean;
}

/** Tries until there is a link; null when the search was ended before. Never rejects. */
export async function findReplica(search: Search): Promise<Link | null> {
  const { spec, identity, env, backoff, signal } = search;
  if (search.pause_first) await sleep(env, backoff.next(), signal);
  while (!signal.aborted) {
    const deadline = deadlineSignal(env, gate_limits.link_timeout_ms);
    try {
      return await openLink(spec, identity, AbortSignal.any([signal, deadline.signal]));
    } catch (error) {
      if (!signal.aborted) search.onFailure(error as Error);
    } finally {
      deadline.clear();
    }
    await sleep(env, backoff.next(), signal);
  }
  return null;
}

/** A paused link on which NBD requests may follow. Aborting destroys it while it is being made. */
async function openLink(spec: PrimarySpec, identity: TlsIdentity, signal: AbortSignal): Promise<Link> {
  const { host, port, fingerprint } = spec.peer;
  const socket = connect({ host, port, ...tlsOptions(identity) });
  const abort = () => socket.destroy(new Error(String(signal.reason)));
  signal.addEventListener('abort', abort);
  try {
    await new Promise<void>((resolve, reject) => {
      // Also the listener that an error after this needs; what it means is seen at the close.
      socket.on('error', reject);
      socket.once('close', () => reject(new Error('the peer closed the connection')));
      socket.once('secureConnect', resolve);
    });
    socket.setNoDelay(true);
    socket.setKeepAlive(true, gate_limits.keep_alive_ms);
    const found = peerFingerprint(socket);
    if (found !== fingerprint)
      throw new Error(`the peer's fingerprint is ${found || 'missing'}, expected ${fingerprint}`);
    sendObject(socket, preambleOf(spec));
    const answer = await receiveObject(socket);
    const refusal = readAnswer(answer, spec.size_bytes);
    if (refusal !== null) throw new LinkRefused(refusal);
    signal.throwIfAborted();
    return { socket, sums: answer['sums'] === true };
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
